/** SNS topics and subscriptions. */

import { text, type InputsOf } from "../shared/schema.ts";
import { awsResource, retagging, fromTagList, given, textOf, toTagList } from "./awsResource.ts";
import { sameJson } from "./json.ts";

const topicFields = {
  name: text({ replaces: true }),
  displayName: text(),
  kmsMasterKeyId: text(),
  policy: text(),
} as const;

/** Arguments that are attributes, and what AWS calls them. */
const attributeNames = {
  displayName: "DisplayName",
  kmsMasterKeyId: "KmsMasterKeyId",
  policy: "Policy",
} as const;

const missing = ["NotFound", "NotFoundException"];

/** aws.sns.Topic, a standard one. Attributes are part of the creation, so a wrong one is refused before the topic exists. */
export const topic = awsResource({
  type: "aws:sns/topic:Topic",
  fields: topicFields,
  computed: ["arn", "owner", "policy"],
  autoname: { field: "name", maxLength: 256 },
  missing,
  retag: retagging(
    (aws, id, tags) => aws.sns.tagResource({ ResourceArn: id, Tags: toTagList(tags) }),
    (aws, id, keys) => aws.sns.untagResource({ ResourceArn: id, TagKeys: keys }),
  ),
  create: async (inputs, { aws, tags }) => {
    const { TopicArn } = await aws.sns.createTopic({
      Name: inputs.name ?? "",
      Attributes: attributesOf(inputs),
      Tags: toTagList(tags),
    });
    return given(TopicArn, "the topic's ARN");
  },
  read: async (id, state, aws) => {
    const { Attributes: found = {} } = await aws.sns.getTopicAttributes({ TopicArn: id });
    const { Tags } = await aws.sns.listTagsForResource({ ResourceArn: id });
    const orNothing = (value: string | undefined) => (value === "" ? undefined : value);
    return {
      arn: id,
      name: id.slice(id.lastIndexOf(":") + 1),
      owner: found["Owner"],
      displayName: orNothing(found["DisplayName"]),
      kmsMasterKeyId: orNothing(found["KmsMasterKeyId"]),
      policy: sameJson(found["Policy"], textOf(state, "policy")),
      tagsAll: fromTagList(Tags),
    };
  },
  update: async ({ id, news, changed }, { aws }) => {
    for (const [key, AttributeName] of Object.entries(attributeNames)) {
      if (changed.has(key)) {
        const AttributeValue = news[key as keyof typeof attributeNames] ?? "";
        await aws.sns.setTopicAttributes({ TopicArn: id, AttributeName, AttributeValue });
      }
    }
  },
  remove: async (id, _state, { aws }) => {
    await aws.sns.deleteTopic({ TopicArn: id });
  },
});

function attributesOf(inputs: InputsOf<typeof topicFields>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(attributeNames).flatMap(([key, name]): [string, string][] => {
      const value = inputs[key as keyof typeof attributeNames];
      return value === undefined ? [] : [[name, value]];
    }),
  );
}

/** aws.sns.TopicSubscription. An e-mail subscription must be confirmed by its addressee; until then AWS cannot delete it. */
export const topicSubscription = awsResource({
  type: "aws:sns/topicSubscription:TopicSubscription",
  fields: {
    topic: text({ required: true, replaces: true }),
    protocol: text({ required: true, replaces: true }),
    endpoint: text({ required: true, replaces: true }),
  },
  computed: ["arn", "ownerId", "pendingConfirmation"],
  missing,
  create: async (inputs, { aws }) => {
    const { SubscriptionArn } = await aws.sns.subscribe({
      TopicArn: inputs.topic,
      Protocol: inputs.protocol,
      Endpoint: inputs.endpoint,
      // Otherwise it is called "pending confirmation" until it is confirmed.
      ReturnSubscriptionArn: true,
    });
    return given(SubscriptionArn, "the subscription's ARN");
  },
  read: async (id, _state, aws) => {
    const { Attributes: found = {} } = await aws.sns.getSubscriptionAttributes({
      SubscriptionArn: id,
    });
    return {
      arn: id,
      topic: found["TopicArn"],
      protocol: found["Protocol"],
      endpoint: found["Endpoint"],
      ownerId: found["Owner"],
      pendingConfirmation: found["PendingConfirmation"] === "true",
    };
  },
  remove: async (id, _state, { aws }) => {
    await aws.sns.unsubscribe({ SubscriptionArn: id });
  },
});

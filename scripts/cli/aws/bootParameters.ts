/** Finds a member's deleted keys in Parameter Store. It lists names, and never reads a value. */

import { paginateDescribeParameters, SSMClient } from "@aws-sdk/client-ssm";
import {
  buildSsmParameterName,
  memberSecretNames,
} from "../../../components/contract/names/storage.ts";
import { getAwsClientConfig } from "./credentials.ts";

const timeoutMs = 8000;

/**
 * A TLS key's name ends in its CA's generation, which only the desired state knows. So any
 * generation counts, and a missing key is named without one.
 */
export async function listMissingParameters(cluster: string, member: string): Promise<string[]> {
  const pages = paginateDescribeParameters(
    { client: new SSMClient(getAwsClientConfig("quick")), pageSize: 50 },
    { ParameterFilters: [{ Key: "Path", Option: "OneLevel", Values: [`/${cluster}/${member}`] }] },
    { abortSignal: AbortSignal.timeout(timeoutMs) },
  );
  const found: string[] = [];
  for await (const { Parameters = [] } of pages) {
    found.push(...Parameters.flatMap(({ Name }) => Name ?? []));
  }
  const { serverKey, peerKey, agentKey, sshHostKey } = memberSecretNames;
  return [serverKey, peerKey, agentKey, sshHostKey]
    .map((what) => buildSsmParameterName(cluster, member, what))
    .filter((name) => !found.some((each) => each.startsWith(name)));
}

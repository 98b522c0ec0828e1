/**
 * Connects through the balancer, and measures for how long it sends new connections to a member
 * that has left it.
 */

import { z } from "zod";
import { ownerTagKeys } from "../../../components/contract/names/tags.ts";
import { findLeaderAndFollower, type AcceptanceStepContext } from "./context.ts";
import { findBastionInstance } from "./volumeProbe.ts";

/** The unit with which an agent makes its member fail the balancer's checks. */
const balancerDrainUnit = "etcd-leaving.service";

/** How long the balancer is probed at most; etcd-leaving.service stops by itself after 120 s. */
const balancerProbeTimeoutSeconds = 100;

/** A member has left the balancer after this long without a connection: 100 tries per address. */
const drainedAfterQuietSeconds = 20;

/**
 * Connects repeatedly to every address of the balancer, verifies the certificate against the
 * balancer's name as a client does, and recognises the member by the IP address in the certificate.
 * With `quiet` 0 it ends once the member is reached; otherwise once the member has not been reached
 * for `quiet` seconds.
 */
const balancerProbeScript = `
import json, socket, ssl, sys, time, urllib.parse
endpoint, authority, member, limit, quiet = sys.argv[1:]
url = urllib.parse.urlsplit(endpoint)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.load_verify_locations(cadata=authority)
begun = time.time()
seen = {"begun": begun, "others": 0}
def is_over():
    if time.time() - begun > float(limit):
        return True
    return time.time() - seen.get("reached", begun) > float(quiet) if float(quiet) else "reached" in seen
while not is_over():
    try:
        addresses = socket.gethostbyname_ex(url.hostname)[2]
    except OSError as error:
        addresses, seen["failure"] = [], str(error)
    for address in addresses:
        at = time.time()
        try:
            with socket.create_connection((address, url.port), 2) as plain:
                with tls.wrap_socket(plain, server_hostname=url.hostname) as secure:
                    names = secure.getpeercert()["subjectAltName"]
            if ("IP Address", member) in names:
                seen["reached"] = at
            else:
                seen["others"] += 1
        except OSError as error:
            seen["failure"] = str(error)
    time.sleep(0.2)
print(json.dumps(seen))
`;

/** The balancer probe's output. Times are in Unix seconds. */
const balancerProbeResultSchema = z.object({
  begun: z.number(),
  /** When the last connection to the member began. */
  reached: z.number().optional(),
  /** Number of connections to other members. */
  others: z.int(),
  failure: z.string().optional(),
});

type BalancerProbeResult = z.infer<typeof balancerProbeResultSchema>;

const balancerOutputsSchema = z.object({
  loadBalancerEndpoint: z.string(),
  caCertificate: z.string(),
});

/** From the bastion, reaches a follower through the balancer, drains it, and brings it back. */
export async function runBalancerStep(context: AcceptanceStepContext): Promise<void> {
  const close = await allowBastionToBalancer(context);
  try {
    context.recordAnswer("balancerLeft", await measureDrainSeconds(context));
  } finally {
    await close();
  }
}

/**
 * Seconds from a member's leaving to the last new connection that it got. Both times come from
 * AWS's clock.
 */
export async function measureDrainSeconds(
  { stack }: Pick<AcceptanceStepContext, "stack">,
  quiet = drainedAfterQuietSeconds,
): Promise<number> {
  const { name, address } = (await findLeaderAndFollower(stack)).follower;
  const { loadBalancerEndpoint, caCertificate } = balancerOutputsSchema.parse(
    await stack.outputs(),
  );
  const probe = async (seconds: number): Promise<BalancerProbeResult> => {
    const args = [
      loadBalancerEndpoint,
      caCertificate,
      address,
      String(balancerProbeTimeoutSeconds),
      String(seconds),
    ];
    return balancerProbeResultSchema.parse(
      JSON.parse(await stack.on("bastion", "python3", "-c", balancerProbeScript, ...args)),
    );
  };
  const reach = async (when: string): Promise<void> => {
    const { reached, failure = "only other members answer" } = await probe(0);
    if (reached === undefined) {
      throw new Error(
        `${name} is not reached through the balancer within ${balancerProbeTimeoutSeconds} s ${when}: ${failure}`,
      );
    }
  };
  await reach("while it is healthy");
  const left = Number(
    await stack.on(name, "sh", "-c", 'systemctl restart "$0" && date +%s.%N', balancerDrainUnit),
  );
  const {
    begun,
    reached = begun,
    others,
    failure = "it gets every connection",
  } = await probe(quiet).finally(() => stack.on(name, "systemctl", "stop", balancerDrainUnit));
  if (others === 0)
    throw new Error(`no other member is reached after ${name} has left the balancer: ${failure}`);
  await reach("after it has come back");
  return reached - left;
}

/**
 * Lets the bastion reach the balancer, and returns a function that undoes this. The rules use
 * CIDRs: a reference to a security group, or attaching the clients' group to the bastion, would
 * keep `pulumi destroy` from deleting that group after a killed run.
 */
async function allowBastionToBalancer(
  context: AcceptanceStepContext,
): Promise<() => Promise<void>> {
  const { ec2, stack } = context;
  const { SecurityGroups = [] } = await ec2.describeSecurityGroups({
    Filters: [{ Name: `tag:${ownerTagKeys.cluster}`, Values: [stack.cluster] }],
  });
  const { address, vpcId } = await findBastionInstance(context);
  const { Vpcs: [vpc] = [] } = await ec2.describeVpcs({ VpcIds: [vpcId] });
  const rule = (part: string, CidrIp: string | undefined) => {
    const GroupId = SecurityGroups.find(
      ({ GroupName }) => GroupName === `${stack.cluster}-${part}`,
    )?.GroupId;
    if (GroupId === undefined)
      throw new Error(`there is no security group ${stack.cluster}-${part}`);
    return {
      GroupId,
      IpPermissions: [{ IpProtocol: "tcp", FromPort: 2379, ToPort: 2379, IpRanges: [{ CidrIp }] }],
    };
  };
  const [out, into] = [rule("bastion", vpc?.CidrBlock), rule("balancer", `${address}/32`)];
  await ec2.authorizeSecurityGroupEgress(out).catch(ignoreAlreadyApplied);
  await ec2.authorizeSecurityGroupIngress(into).catch(ignoreAlreadyApplied);
  return async () => {
    await ec2.revokeSecurityGroupIngress(into).catch(ignoreAlreadyApplied);
    await ec2.revokeSecurityGroupEgress(out).catch(ignoreAlreadyApplied);
  };
}

/** The SDK retries a call whose response was lost, and EC2 refuses the retry as already done. */
function ignoreAlreadyApplied(error: unknown): void {
  if (!(error instanceof Error) || !/^InvalidPermission\.(Duplicate|NotFound)$/.test(error.name))
    throw error;
}

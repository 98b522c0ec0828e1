/** Validates the settings of certificates: their renewal, rotation, revocation and delivery. */

import { checkClientName } from "../../contract/access/accessControl.ts";
import { checkCaRotationFormat } from "../../contract/access/authorities.ts";
import type { SettingProblem } from "../../contract/util/problems.ts";
import type { ResolvedClusterOptions } from "./options.ts";
import { checkNumberRange } from "./range.ts";

export function validateCertificateSettings(options: ResolvedClusterOptions): SettingProblem[] {
  const { certificateRenewalDays: renewal, certificateValidityDays: validity } = options;
  const clients = Object.entries(options.clientCertificates);
  const parameters = clients.map(([, { parameterName }]) => parameterName);
  return [
    ...checkNumberRange(
      "certificateRenewalDays",
      renewal,
      [1, validity],
      "renewal is within the validity",
    ),
    ...validateRotations(options),
    ...clients.flatMap(([name, { parameterName }], index) => {
      const path = `clientCertificates[${JSON.stringify(name)}]`;
      const ofName = checkClientName(name);
      const taken = parameters.slice(0, index);
      const ofParameter = checkConnectionParameter(parameterName, options.clusterName, taken);
      return [
        ...(ofName ? [{ path, value: name, ...ofName }] : []),
        ...(ofParameter
          ? [{ path: `${path}.parameterName`, value: parameterName, ...ofParameter }]
          : []),
      ];
    }),
    ...Object.entries(options.revokedClientKeys).flatMap(([name, count]) =>
      checkNumberRange(
        `revokedClientKeys[${JSON.stringify(name)}]`,
        count,
        [1, 9999],
        "it counts the client's revoked keys",
      ),
    ),
  ];
}

function validateRotations({
  certificateAuthorities,
  rootAuthorities,
}: ResolvedClusterOptions): SettingProblem[] {
  const malformed = [
    checkCaRotationFormat(certificateAuthorities) ?? [],
    checkCaRotationFormat(rootAuthorities, "rootAuthorities") ?? [],
  ].flat();
  const overlap = {
    path: "rootAuthorities",
    value: rootAuthorities,
    rule: `certificateAuthorities is ${certificateAuthorities}, and only one rotation can be under way`,
    remedy: "finish the one that has begun, or take it back",
  };
  const areBothRotating = certificateAuthorities.includes("+") && rootAuthorities.includes("+");
  return malformed.length === 0 && areBothRotating ? [overlap] : malformed;
}

/** Explains why a connection cannot be stored under this name; undefined if it can. */
export function checkConnectionParameter(
  name: string | undefined,
  clusterName: string,
  taken: readonly (string | undefined)[],
): Pick<SettingProblem, "rule" | "remedy"> | undefined {
  if (name === undefined) return undefined;
  const remedy = "choose a name like /shop/etcd-connection";
  if (!/^(\/[\w.-]+){1,15}$/.test(name) || name.length > 900 || /^\/(aws|ssm)/i.test(name)) {
    return {
      rule: "a parameter's name has up to 15 levels and 900 letters, digits or ._-, and begins with a slash, but not with /aws or /ssm",
      remedy,
    };
  }
  const [folder = "", cluster] = /^\/([^/]+)\/(?:m\d+|bastion)(?=\/|$)/.exec(name) ?? [];
  if (cluster === clusterName) {
    return { rule: `parameters under ${folder}/ belong to one of the cluster's machines`, remedy };
  }
  return taken.includes(name)
    ? { rule: "another client's connection is stored in this parameter", remedy }
    : undefined;
}

/** Redacts the report, so that it can be shared. */

import { isIPv6 } from "node:net";

/** Patterns that must not be in a report that people send away, and their replacements. The order matters. Pure. */
const hidden: readonly (readonly [RegExp, string])[] = [
  [/-----BEGIN [^-]*-----[\s\S]*?(-----END [^-]*-----|$)/g, "(a certificate or key)"],
  // Pulumi's permalinks and addresses of backends name an organisation; AWS's name a service.
  [/\b[a-z][a-z0-9+]*:\/\/(?![\w.-]+\.amazonaws\.com\b)[^\s"'`)]+/gi, "(a URL)"],
  // So do stacks: `org/stack`, `org/project/stack`.
  [/(?<![\w./-])[\w.-]+\/(?=(etcd-cluster\/)?accept-[0-9a-f]{8}\b)/g, ""],
  [/\barn:[\w-]*:[^\s"'`,)]*/g, "(an ARN)"],
  [/\b(AKIA|ASIA|AROA|AIDA)[A-Z0-9]{12,}\b/g, "(an access key)"],
  [
    /\b(secret|password|passphrase|token|signature)(["']?\s*[:=]\s*["']?)[^\s"',]+/gi,
    "$1$2(hidden)",
  ],
  [/(?<!\d)\d{12}(?!\d)/g, "(an account)"],
  [/(?<![\d.])\d{1,3}(\.\d{1,3}){3}(\/\d{1,2})?(?![\d.])/g, "(an address)"],
  [/\bip-\d+-\d+-\d+-\d+\b/g, "(an address)"],
  [/\b([a-z]{1,10})-[0-9a-f]{8,17}\b/g, "$1-…"],
  // E-mail addresses and user@host; `aws@7.48.0` is a package.
  [/\b[\w.+-]+@[a-z][\w-]*(\.[\w-]+)*\b/gi, "(somebody)"],
  [/\/(home|Users)\/[^/\s]+/g, "~"],
];

/** A text without account numbers, ARNs, addresses, ids and secrets. */
export function withoutSecrets(text: string): string {
  return hidden
    .reduce((left, [what, instead]) => left.replace(what, instead), text)
    .replace(/(?<![\w:])[0-9a-f:]{4,}(?![\w:])/gi, (word) =>
      isIPv6(word) ? "(an address)" : word,
    );
}

// Advice that several commands give in the same words.

// Nothing tells such a client that the data went back, so it builds on what was undone. Vault, for
// example, encrypts new secrets with a key that is no longer stored.
export const restartCachingClientsAdvice: string =
  "Restart clients that cache without watching, such as Vault, as soon as the data is back: " +
  "until then they serve what was undone, and can lose the writes that they acknowledge.";

/** For a recovery that may be days old, so that some clients have been restarted since. */
export const adviceAfterRecovery: string =
  "Restart clients that cache without watching, such as Vault, if they have run since before " +
  "the recovery: they may serve what was lost, and lose the writes that they acknowledge.";

/** etcd never answers a request whose token is from a later entry than its restored log has. */
export const restartPasswordClientsAdvice: string =
  "Restart clients that log in with a password, such as Patroni and all users of " +
  "gatewayConnections: this restore could not end their logins, so their requests hang.";

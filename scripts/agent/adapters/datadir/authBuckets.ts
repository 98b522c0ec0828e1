/** Reads the state of access control from one of etcd's databases. */

import { BboltReader, readBucketItems } from "./bbolt.ts";

export interface StoredAuthState {
  readonly enabled: boolean;
  readonly users: readonly string[];
  readonly roles: readonly string[];
}

export async function readStoredAuthState(file: string): Promise<StoredAuthState> {
  return BboltReader.with(file, async (bolt) => {
    const listNames = async (bucket: string): Promise<string[]> =>
      (await readBucketItems(bolt, bucket)).map(({ key }) => key.toString());
    const flag = await (await bolt.bucket("auth"))?.get("authEnabled");
    return {
      enabled: flag?.[0] === 1,
      users: await listNames("authUsers"),
      roles: await listNames("authRoles"),
    };
  });
}

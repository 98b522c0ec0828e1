/** Copies files to machines. */

import { randomBytes } from "node:crypto";
import { dirname } from "node:path/posix";

import type { Client, SFTPWrapper } from "ssh2";

import type { Context } from "../shared/provider.ts";
import { anything, asset, list, object, text, type InputsOf } from "../shared/schema.ts";
import { connectionFields } from "./arguments.ts";
import { dial } from "./dial.ts";
import { define, type Resource } from "./resource.ts";

const fields = {
  connection: object(connectionFields, { required: true }),
  source: asset({ required: true }),
  remotePath: text({ required: true }),
  triggers: list(anything(), { replaces: true }),
} as const;

type Inputs = InputsOf<typeof fields>;

/** command.remote.CopyToRemote: copies a file by SFTP, again when the file or its destination changes. A deletion leaves it there. */
export const copyToRemote: Resource = define({
  type: "command:remote:CopyToRemote",
  fields,
  computed: [],
  create: async (inputs, context) => {
    await copy(inputs, context);
    return { id: randomBytes(8).toString("hex"), outputs: {} };
  },
  update: async ({ news, changed }, context) => {
    // A changed connection is no reason to copy again.
    if (changed.has("source") || changed.has("remotePath")) await copy(news, context);
    return {};
  },
});

async function copy({ connection, source, remotePath }: Inputs, context: Context) {
  const { path } = source;
  if (path === undefined) {
    throw new Error("source: the lab copies files (FileAsset), not texts or what is elsewhere");
  }
  const dialled = await dial(connection, {
    signal: context.signal,
    report: (line) => {
      context.progress(line);
    },
  });
  try {
    const sftp = await open(dialled.client);
    await makeFolders(sftp, dirname(remotePath));
    await new Promise<void>((resolve, reject) => {
      sftp.fastPut(path, remotePath, (error?: Error | null) => {
        if (error) reject(new Error(`cannot copy ${path} to ${remotePath}: ${error.message}`));
        else resolve();
      });
    });
  } finally {
    dialled.close();
  }
}

function open(client: Client): Promise<SFTPWrapper> {
  return new Promise((resolve, reject) => {
    client.sftp((error, sftp) => {
      if (error) reject(error);
      else resolve(sftp);
    });
  });
}

/** An existing folder is reported as a failure like any other. If one is really missing, writing the file fails. */
async function makeFolders(sftp: SFTPWrapper, folder: string): Promise<void> {
  if (folder === "." || folder === "/") return;
  await makeFolders(sftp, dirname(folder));
  await new Promise<void>((resolve) => {
    sftp.mkdir(folder, () => {
      resolve();
    });
  });
}

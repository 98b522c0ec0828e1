/** Lets this machine reboot without the metadata service. */

import { cloudInitSettings } from "../../../../components/contract/stored/cloudInit.ts";
import { writeFileDurably } from "../os/files.ts";
import { paths } from "../os/paths.ts";

export async function configureCloudInit(): Promise<void> {
  await writeFileDurably(paths.cloudInitSettings, cloudInitSettings, { mode: 0o644 });
}

/** Finds out where to download Debian's packages. */

import { aptMirror } from "../image/mirror.ts";

/** Where Debian's archive is downloaded from. URLs have no slash at the end. */
export interface Upstream {
  /** The release itself. */
  readonly archive: string;
  /** Its security updates. */
  readonly security: string;
  /** HTTP proxy for these downloads. */
  readonly proxy?: string;
}

const debian = "http://deb.debian.org";

/** The sources that the host itself uses, if they are reachable over HTTP; otherwise Debian's own. */
export async function hostUpstream(): Promise<Upstream> {
  const { url, securityUrl, proxy } = await aptMirror();
  return {
    archive: overHttp(url) ?? `${debian}/debian`,
    security: overHttp(securityUrl) ?? `${debian}/debian-security`,
    ...(proxy === undefined ? {} : { proxy }),
  };
}

/** apt supports other sources too: a disk, or a list of mirrors in a file. */
function overHttp(url: string | undefined): string | undefined {
  return url !== undefined && /^https?:/.test(url) ? url : undefined;
}

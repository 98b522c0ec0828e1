/** Injects S3 errors. */

import type { HttpResponse, RawHttpRequest } from "../front/call.ts";
import { AwsApiError, renderAwsError } from "../front/errors.ts";
import { parseSigV4Fields } from "../front/signature.ts";

/** Makes S3 refuse the calls of some machines or of all. The host's own calls are never refused. */
export class S3OutageInjector {
  #addresses: ReadonlySet<string> | "all" = new Set();

  /** `listings`: S3 refuses only those. `hang`: no service of AWS answers, though all accept. */
  partialOutage: "listings" | "hang" | undefined;

  /** Makes S3 refuse calls from these addresses, or from all; an empty list clears the fault. */
  set(addresses: readonly string[] | "all"): void {
    this.#addresses = addresses === "all" ? "all" : new Set(addresses);
    this.partialOutage = undefined;
  }

  /** Returns S3's 503 response if the request is to be refused. */
  tryRefuse(request: RawHttpRequest): HttpResponse | Promise<never> | undefined {
    if (!request.fromMachine) return undefined;
    if (this.partialOutage === "hang") return new Promise(() => undefined);
    const isListing =
      this.partialOutage === "listings" && /[?&](list-type|versions)\b/.test(request.target);
    if (!isListing && !this.#isRefused(request.sourceAddress)) return undefined;
    if (parseSigV4Fields(request)?.service !== "s3") return undefined;
    return renderAwsError(
      "s3",
      new AwsApiError("ServiceUnavailable", "Please reduce your request rate.", 503),
    );
  }

  #isRefused(address: string | undefined): boolean {
    if (this.#addresses === "all") return true;
    return address !== undefined && this.#addresses.has(address);
  }
}

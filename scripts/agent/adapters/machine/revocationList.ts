/**
 * Writes a certificate revocation list for etcd (`--client-crl-file`, `--peer-crl-file`). At every
 * handshake etcd rejects a connection whose certificates include a serial number on the list. It
 * checks no signature, so the list has none: signing would need an authority's key on the machine,
 * and the same serials would not always give the same bytes.
 */

const derTags = {
  integer: 0x02,
  bitString: 0x03,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  sequence: 0x30,
  set: 0x31,
} as const;

function encodeDerElement(kind: number, ...contents: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(contents);
  const { length } = content;
  const size =
    length < 0x80
      ? [length]
      : length < 0x100
        ? [0x81, length]
        : [0x82, Math.floor(length / 0x100), length % 0x100];
  if (length > 0xffff) {
    throw new Error("a revocation list of more than 64 KiB");
  }
  return Buffer.concat([Buffer.from([kind, ...size]), content]);
}

/** Encodes hexadecimal digits as a positive DER integer. */
function encodeDerInteger(digits: string): Buffer {
  const bytes = Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, "hex");
  const first = bytes.findIndex((byte) => byte !== 0);
  if (!/^[0-9a-fA-F]+$/.test(digits) || first === -1) {
    throw new Error(`${digits} is not a serial number`);
  }
  const short = bytes.subarray(first);
  return encodeDerElement(derTags.integer, Buffer.from((short[0] ?? 0) >= 0x80 ? [0] : []), short);
}

/** ecdsa-with-SHA256; a list must name an algorithm. */
const crlSignatureAlgorithm = encodeDerElement(
  derTags.sequence,
  encodeDerElement(derTags.oid, Buffer.from("2a8648ce3d040302", "hex")),
);
const commonNameOid = encodeDerElement(derTags.oid, Buffer.from("550403", "hex"));
const crlIssuer = encodeDerElement(
  derTags.sequence,
  encodeDerElement(
    derTags.set,
    encodeDerElement(
      derTags.sequence,
      commonNameOid,
      encodeDerElement(derTags.utf8, Buffer.from("etcd-agent")),
    ),
  ),
);
/** A revocation list must have times, but etcd never checks them. */
const crlPlaceholderTime = encodeDerElement(derTags.utcTime, Buffer.from("000101000000Z"));

/**
 * Encodes a DER revocation list of hexadecimal serial numbers. Their order does not affect the
 * bytes.
 */
export function buildRevocationList(serials: readonly string[]): Buffer {
  const unique = [...new Set(serials.map((serial) => serial.toLowerCase()))].sort();
  const revoked = unique.map((serial) =>
    encodeDerElement(derTags.sequence, encodeDerInteger(serial), crlPlaceholderTime),
  );
  const list = encodeDerElement(
    derTags.sequence,
    encodeDerElement(derTags.integer, Buffer.from([1])),
    crlSignatureAlgorithm,
    crlIssuer,
    crlPlaceholderTime,
    // X.509 forbids an empty list of revoked certificates, so the sequence is left out.
    ...(revoked.length === 0 ? [] : [encodeDerElement(derTags.sequence, ...revoked)]),
  );
  return encodeDerElement(
    derTags.sequence,
    list,
    crlSignatureAlgorithm,
    encodeDerElement(derTags.bitString, Buffer.from([0, 0])),
  );
}

/** The contents of the DER elements that follow each other in `bytes`. */
function splitDerElements(bytes: Buffer = Buffer.alloc(0)): Buffer[] {
  const contents: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const first = bytes.readUInt8(at + 1);
    const sizeBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + sizeBytes;
    at = start + (sizeBytes === 0 ? first : bytes.readUIntBE(at + 2, sizeBytes));
    contents.push(bytes.subarray(start, at));
  }
  return contents;
}

/** The serial numbers in a list that `buildRevocationList` has made, as DER integers in hex. */
export function parseRevocationList(der: Buffer): string[] {
  const [list] = splitDerElements(splitDerElements(der)[0]);
  // The entries follow the version, the algorithm, the issuer and the time.
  const entries = splitDerElements(splitDerElements(list)[4]);
  return entries.flatMap((entry) => splitDerElements(entry)[0]?.toString("hex") ?? []);
}

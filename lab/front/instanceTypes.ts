/** The instance types that the lab supports. */

/** Instance types that the lab launches, with their memory in MiB. Others are refused, because their size would be invented. */
const memoryMiB: Readonly<Record<string, number>> = {
  "t3.nano": 512,
  "t3.micro": 1024,
  "t3.small": 2048,
  "t3.medium": 4096,
  "t3.large": 8192,
  "t3a.nano": 512,
  "t3a.micro": 1024,
  "t3a.small": 2048,
  "t3a.medium": 4096,
  "t3a.large": 8192,
  "m5.large": 8192,
  "m5.xlarge": 16384,
  "m6i.large": 8192,
  "m6i.xlarge": 16384,
  "m6a.large": 8192,
  "m7i.large": 8192,
  "m7i.xlarge": 16384,
  "m7a.large": 8192,
  "c5.large": 4096,
  "c6i.large": 4096,
  "c7i.large": 4096,
  "c7i.xlarge": 8192,
  "r5.large": 16384,
  "r6i.large": 16384,
  "r7i.large": 16384,
  "t4g.nano": 512,
  "t4g.micro": 1024,
  "t4g.small": 2048,
  "t4g.medium": 4096,
  "m6g.large": 8192,
  "m7g.large": 8192,
  "m7g.xlarge": 16384,
  "m8g.large": 8192,
  "c7g.large": 4096,
  "r7g.large": 16384,
};

/** Whether the lab launches this type. */
export function isKnownType(type: string): boolean {
  return Object.hasOwn(memoryMiB, type);
}

/** A type's memory. */
export function memoryOf(type: string): number {
  const memory = memoryMiB[type];
  if (memory === undefined) {
    throw new Error(`the lab does not know the instance type ${type} (lab/front/instanceTypes.ts)`);
  }
  return memory;
}

/** A type's processor, as images name it: of those in the table, Graviton's families end in g. */
export function processorOf(type: string): "arm64" | "x86_64" {
  return /^[a-z]\dg\./.test(type) ? "arm64" : "x86_64";
}

/** A type's vCPUs. Of the sizes in the table, all up to large have two. */
export function vcpusOf(type: string): number {
  return type.endsWith(".xlarge") ? 4 : 2;
}

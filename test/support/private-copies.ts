/** The copies that laptops (laptops.ts) have of a private namespace. */
import { expect } from "vitest";
import { until } from "../../harness/daemon-process.ts";
import { inSync, type Laptop } from "./laptops.ts";

export const showCopy = ({ daemon }: Laptop, name: string) =>
  daemon.client.request("GET /v1/namespaces/{ns}", { ns: name });

/** The first laptop creates the namespace with these options, and the others join it. */
export async function createNamespace(
  name: string,
  options: string,
  ...laptops: Laptop[]
): Promise<void> {
  await laptops[0]!.run(`namespace create ${name} ${options}`);
  await inSync(...laptops);
  for (const laptop of laptops.slice(1)) await laptop.run(`namespace join ${name}`);
}

export function untilCopiesEqual(name: string, ...laptops: Laptop[]): Promise<unknown> {
  return until(`the copies of ${name} are equal`, async () => {
    const shown = await Promise.all(laptops.map((laptop) => showCopy(laptop, name)));
    return shown.every(({ copy, digest }) => copy === "ready" && digest === shown[0]!.digest);
  });
}

export function untilCollected(name: string, ...laptops: Laptop[]): Promise<unknown> {
  const isCollected = async (): Promise<boolean> => {
    const shown = await Promise.all(laptops.map((laptop) => showCopy(laptop, name)));
    return shown.every(({ deletionBytes: bytes }) => bytes === 0);
  };
  // A copy may collect only at its next check, within a minute.
  return until(`the deletions of ${name} are collected`, isCollected, 90_000);
}

export async function expectPrivateKeys(
  name: string,
  keys: readonly string[],
  ...laptops: Laptop[]
): Promise<void> {
  await untilCopiesEqual(name, ...laptops);
  for (const laptop of laptops) expect(await laptop.keys(name)).toEqual(keys);
}

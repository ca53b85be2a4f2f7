/** Events in the lab that both tests and the benchmark go through. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type DhtLab, type Laptop, replicate, until } from "./lab.ts";

export const upLine = "coterie up --detach --public-dht";
export const joinLine = `${upLine} --join`;

export async function formGroup(inviter: Laptop, ...others: Laptop[]): Promise<void> {
  await inviter.run(upLine);
  for (const other of others) await other.run(joinLine, await inviter.run("coterie invite"));
  await replicate(inviter, ...others);
}

/** Blocks punches until both laptops pause for over 90 s between calls, which takes about four minutes. */
export async function growBackOff(lab: DhtLab): Promise<void> {
  await lab.filter(1, "punches");
  await Promise.all(
    lab.pair.map(async (laptop) => {
      await until("the path is lost", async () => {
        const { peers } = await (await laptop.api()).client.request("GET /v1/peers");
        return peers.length === 0;
      });
      const before = failedCalls(laptop);
      for (let calls = 1; calls <= 8; calls++)
        await until("another call has failed", () => failedCalls(laptop) >= before + calls);
    }),
  );
}

function failedCalls({ dataDir }: Laptop): number {
  const log = readFileSync(join(dataDir, "daemon.log"), "utf8");
  return log.split("a call through the public DHT failed").length - 1;
}

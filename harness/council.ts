/** A council of real daemons. */
import { connected } from "./daemon-pair.ts";
import { type DaemonProcess, until } from "./daemon-process.ts";

/** Makes the daemons the voters of the council "main", and waits until all know it. The first must be an admin. */
export async function createCouncil(first: DaemonProcess, ...others: DaemonProcess[]) {
  const all = [first, ...others];
  const voters = all.map(({ info }) => info.peerId);
  for (const [index, one] of all.entries()) {
    await Promise.all(all.slice(index + 1).map((other) => connected(one, other)));
  }
  await until("the first knows all members", async () => {
    const { members } = await first.client.request("GET /v1/members");
    return voters.every((peer) => members.some(({ peerId }) => peerId === peer));
  });
  await first.client.request("POST /v1/councils/{council}", { council: "main", json: { voters } });
  await until("all know the council", async () => {
    const lists = await Promise.all(all.map(({ client }) => client.request("GET /v1/councils")));
    return lists.every(({ councils }) => councils.length === 1);
  });
}

/** Daemons that know one another. */
import { join } from "node:path";
import { type DaemonProcess, launchDaemon, root, until } from "./daemon-process.ts";

/** The words that let some daemons into the network of another, which must be an admin. */
export async function joining(host: DaemonProcess): Promise<string[]> {
  const { ticket } = await host.client.request("POST /v1/invite", { query: { uses: 20 } });
  return ["--join", ticket];
}

/** Waits until two daemons are connected and each hears the other's gossip. */
export async function connected(one: DaemonProcess, other: DaemonProcess): Promise<void> {
  const sees = async (from: DaemonProcess, to: DaemonProcess): Promise<boolean> => {
    const [{ peers }, { gossip }] = await Promise.all([
      from.client.request("GET /v1/peers"),
      from.client.request("GET /v1/status"),
    ]);
    // An untrusted member shares only the topic of the members.
    const { members } = await from.client.request("GET /v1/members");
    const isBlind = members.some(
      ({ peerId, untrusted }) =>
        untrusted && [one, other].some(({ info }) => info.peerId === peerId),
    );
    const hears = gossip.topics[isBlind ? "some" : "every"](({ subscribers }) => subscribers > 0);
    return hears && peers.some(({ peerId }) => peerId === to.info.peerId);
  };
  await until(
    "the two are connected",
    async () => (await sees(one, other)) && (await sees(other, one)),
  );
}

export type Pair = { readonly one: DaemonProcess; readonly other: DaemonProcess };

/** Two connected daemons in folders of their own; the caller kills both. */
export async function launchPair(
  folder: string,
  wordsOfOne: string[] = [],
  build = root,
): Promise<Pair> {
  const one = await launchDaemon({
    build,
    dataDir: join(folder, "one"),
    words: ["--name", "one", ...wordsOfOne],
  });
  const words = ["--name", "other", ...(await joining(one))];
  const other = await launchDaemon({ dataDir: join(folder, "other"), words, build });
  await connected(one, other);
  return { one, other };
}

/** The stranger here is plain js-libp2p. It has the network's secret and docs/reference/formats/wire.md. */
import { hash } from "node:crypto";
import { join } from "node:path";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { expect, onTestFinished, test } from "vitest";
import { decodeTicket, encodeTicket } from "../../src/core/ticket.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { startDaemon, until } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const prefixed = (field: string | Uint8Array) =>
  Buffer.concat([Buffer.of(field.length), Buffer.from(field)]);

test("stock libp2p completes Noise in both roles, but the secret opens no stream and changes nothing", async () => {
  const folder = temporaryFolder();
  const { client, info } = await daemonOfTest({ dataDir: join(folder, "member") });
  const ticket = decodeTicket((await client.request("POST /v1/invite")).ticket);
  const { id, epoch, secret } = ticket.network;
  const bound = [
    prefixed("coterie/network-secret"),
    prefixed(id),
    Buffer.of(0, 0, 0, epoch),
    prefixed(secret),
  ];
  const prologueBytes = Buffer.concat([
    prefixed("coterie/standard-noise-prologue"),
    hash("sha256", Buffer.concat(bound), "buffer"),
  ]);
  const stranger = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters: [noise({ prologueBytes })],
    streamMuxers: [yamux()],
  });
  onTestFinished(async () => stranger.stop());
  const streams = new Map<string, Promise<string>>();
  stranger.addEventListener("connection:open", ({ detail: connection }) => {
    const opened = connection.newStream([
      "/ipfs/id/1.0.0",
      "/meshsub/1.2.0",
      "/coterie/sync/1.0.0",
    ]);
    streams.set(
      `${connection.direction} ${connection.encryption}`,
      opened.then(
        () => "opened",
        () => "refused",
      ),
    );
  });

  await stranger.dial(multiaddr(info.addresses[0])).catch(() => undefined); // the gate may close it first
  expect(await streams.get("outbound /noise")).toBe("refused");
  expect((await client.request("GET /v1/members")).members).toHaveLength(1);
  expect((await client.request("GET /v1/peers")).peers).toEqual([]);

  const words = [
    "--join",
    encodeTicket({ ...ticket, addresses: stranger.getMultiaddrs().map(String) }),
  ];
  onTestFinished(startDaemon({ dataDir: join(folder, "newcomer"), words }).kill);
  await until("the newcomer has dialled", () => streams.has("inbound /noise"));
  expect(await streams.get("inbound /noise")).toBe("refused");
});

/** A cluster of three etcd members on loopback, used through their JSON gateway. */
import type { RequestOptions } from "node:http";
import { join } from "node:path";
import { call } from "../../support/http.ts";

const firstPort = 24_790;
export const etcdMembers = [0, 1, 2];

export const etcdAt = (index: number): RequestOptions => ({
  host: "127.0.0.1",
  port: firstPort + index,
});
export const base64 = (word: string): string => Buffer.from(word).toString("base64");

export const clientUrl = (index: number): string => `http://127.0.0.1:${firstPort + index}`;
const peerUrl = (index: number): string => clientUrl(10 + index);

export function etcdWords(folder: string, index: number): string[] {
  const options = {
    name: `m${index}`,
    "data-dir": join(folder, `m${index}`),
    "listen-peer-urls": peerUrl(index),
    "initial-advertise-peer-urls": peerUrl(index),
    "listen-client-urls": clientUrl(index),
    "advertise-client-urls": clientUrl(index),
    "initial-cluster": etcdMembers.map((each) => `m${each}=${peerUrl(each)}`).join(","),
  };
  return Object.entries(options).flatMap(([name, value]) => [`--${name}`, value]);
}

/** -1 while there is none. */
export async function etcdLeader(): Promise<number> {
  for (const index of etcdMembers) {
    const text = await call(
      { ...etcdAt(index), timeout: 500 },
      "POST /v3/maintenance/status",
      "{}",
    ).catch(() => "{}");
    const { leader, header } = JSON.parse(text) as {
      leader?: string;
      header?: { member_id: string };
    };
    if (leader !== undefined && leader === header?.member_id) return index;
  }
  return -1;
}

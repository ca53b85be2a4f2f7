import { expect, test } from "vitest";
import { type CountsByKind, dataKinds } from "../../../testnet/judge/model/load.ts";
import type { DataType } from "../../../testnet/judge/model/snapshot.ts";
import { randomFaults } from "../../../testnet/lab/faults/random-faults.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { patient, startTestnet } from "../../support/testnet.ts";

type Report = {
  readonly faults: readonly { readonly line: string; readonly error: string | null }[];
  readonly convergedMs: number | null;
  readonly lost: readonly unknown[];
  readonly members: { readonly disagreements: readonly unknown[] };
  readonly writes: Readonly<Record<"acknowledged" | DataType, number>> & {
    readonly data: CountsByKind;
  };
  readonly after: readonly { readonly index: number }[];
};

test(
  "after chaos every node has what was acknowledged, and nothing is broken any more",
  patient,
  async () => {
    const testnet = await startTestnet(3);
    const words = ["--seed", "10", "--for", "2s", "--rate", "120", "--report", temporaryFolder()];
    const report = await testnet.json<Report>("chaos", ...words);
    const drawn = randomFaults({ seed: 10, nodes: 3, forMs: 2_000, perMinute: 120 });
    expect(report.faults).toHaveLength(drawn.length);
    expect(report.faults.filter(({ error }) => error !== null)).toEqual([]);
    expect(report.lost).toEqual([]);
    expect(report.convergedMs).toBeTypeOf("number");
    expect(report.members.disagreements).toEqual([]);
    expect(report.writes.acknowledged).toBeGreaterThan(20);
    for (const type of ["register", "counter", "set"] as const) {
      expect(report.writes[type], type).toBeGreaterThan(0);
    }
    for (const kind of dataKinds) expect(report.writes.data[kind], kind).toBeGreaterThan(0);
    expect(report.after.map(({ index }) => index)).toEqual([0, 1, 2]);
    expect(testnet.record).toMatchObject({ partition: null, oneWay: [], links: [] });

    const again = await testnet.json<Report>(
      "chaos",
      "--for",
      "200ms",
      "--rate",
      "1",
      "--seed",
      "1",
      "--data",
      "folder,sharded",
      "--report",
      temporaryFolder(),
    );
    expect(Object.keys(again.writes.data)).toEqual(["sharded", "folder"]);
  },
);

/** What age adds to a backup. */
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { launchDaemon, programIn, root } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { times } from "../../support/runs.ts";
import { type Comparison, type Measure, startProgram } from "../../support/comparison.ts";
import { value } from "../../support/http.ts";
import { randomKey } from "./writes.ts";

const printPeakRss =
  "--import=data:text/javascript,process.on('exit',()=>console.log(process.resourceUsage().maxRSS))";

const backupOf =
  (isEncrypted: boolean): Measure =>
  async (folder, stack) => {
    const { client, info } = stack.adopt(
      await launchDaemon({ dataDir: join(folder, "node") }),
      ({ kill }) => kill(),
    );
    const to = isEncrypted
      ? ["--recipient", await identityToRecipient(await generateX25519Identity())]
      : [];
    const words = [
      printPeakRss,
      programIn(root),
      "backup",
      join(folder, "file"),
      "--data-dir",
      info.dataDir,
      ...to,
    ];
    const fill = (requests: number, keys: number, content: string): Promise<unknown> =>
      times(requests, () =>
        client.request("POST /v1/kv/{ns}", {
          ns: "default",
          json: { ops: Array.from({ length: keys }, () => ({ key: randomKey(), value: content })) },
        }),
      );
    const backUp = async (): Promise<number[]> => {
      const beganMs = performance.now();
      const child = startProgram(stack, process.execPath, words, ["ignore", "pipe", "ignore"]);
      const [out, [code]] = await Promise.all([text(child.stdout!), once(child, "exit")]);
      requireThat(code === 0, "the backup is written");
      return [(performance.now() - beganMs) / 1_000, Number(out.trim().split("\n").at(-1)) / 1_024];
    };
    await fill(500, 200, value);
    const small = await backUp();
    await fill(500, 4, "v".repeat(100_000));
    return [...small, ...(await backUp())];
  };

export const encryptedBackup: Comparison = {
  name: "age",
  peer: "unencrypted",
  rows: [
    { what: "An encrypted backup of 100,000 keys", unit: "s" },
    { what: "The command's peak RSS", unit: "MiB" },
    { what: "With 200 MB more", unit: "s" },
    { what: "Its peak RSS then", unit: "MiB" },
  ],
  ours: backupOf(true),
  theirs: backupOf(false),
};

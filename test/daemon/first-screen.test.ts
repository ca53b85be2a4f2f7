import { expect, onTestFinished, test } from "vitest";
import { openNode } from "../../src/index.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test.each([
  { isTTY: true, given: {}, prints: false },
  { isTTY: true, given: { "log.level": "info" }, prints: true },
  { isTTY: false, given: {}, prints: true },
])(
  "only a terminal without a chosen level omits the start's routine records: %j",
  async ({ isTTY, given, prints }) => {
    const lines: string[] = [];
    const node = await openNode({
      dataDir: temporaryFolder(),
      settings: {
        "network.listen": "/ip4/127.0.0.1/tcp/0",
        "network.mdns": false,
        "network.portMapping": false,
        ...given,
      },
      log: { isTTY, write: (line) => lines.push(line) },
    });
    onTestFinished(() => node.stop());
    expect(/info/i.test(lines.join())).toBe(prints);
    node.log.info("a later record");
    expect(lines.at(-1)).toContain("a later record");
  },
);

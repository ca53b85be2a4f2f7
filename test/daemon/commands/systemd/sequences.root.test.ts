import { test } from "vitest";
import { skipAllFor } from "../../../support/skipping.ts";
import { userSystemdProblem } from "../../../support/user-systemd.ts";
import { play, testSequences } from "./sequence.ts";

skipAllFor(userSystemdProblem());

const plain = { hasPackage: false, hasPassphrase: false };

test("with autostart on, the daemon of up -d returns after a crash", async () => {
  await play({
    setup: plain,
    steps: ["coterie autostart on", "coterie down", "coterie up -d", "crash"],
  });
});

test("down also stops a unit that waits for the daemon's lock", async () => {
  await play({
    setup: plain,
    steps: ["coterie up -d", "coterie autostart on", "systemctl start", "coterie down"],
  });
});

test("Ctrl-C also stops a unit that was off when the daemon started", async () => {
  await play({
    setup: { ...plain, hasPackage: true },
    steps: ["coterie up", "systemctl start", "Ctrl-C"],
  });
});

test("restart cancels the retries that could take its daemon's lock", async () => {
  await play({
    setup: { ...plain, hasPackage: true },
    steps: ["coterie up -d", "systemctl start", "coterie restart"],
  });
});

test("autostart off does not leave its retries to the packaged unit", async () => {
  await play({
    setup: { ...plain, hasPackage: true },
    steps: [
      "coterie autostart on",
      "coterie down",
      "unmount disk",
      "systemctl start",
      "coterie autostart off",
    ],
  });
});

test("the daemon starts when its passphrase file comes late", async () => {
  await play({
    setup: { ...plain, hasPassphrase: true },
    steps: [
      "coterie autostart on",
      "coterie down",
      "remove passphrase file",
      "log in again",
      "restore passphrase file",
    ],
  });
});

testSequences(Number(process.env["PROPERTY_SEED"]), 2);

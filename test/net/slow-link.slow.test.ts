import { expect, test } from "vitest";
import { namespacesRefusal } from "../support/namespaces.ts";
import { needsProgram, skipAllFor } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { transferOverSlowLink } from "../../harness/slow-link.ts";

skipAllFor(await namespacesRefusal());

test.for(["file", "import", "folder"] as const)(
  "the %s crosses a slow link once, writes overtake it, and nobody is suspected",
  async (work, context) => {
    needsProgram(context, "/usr/sbin/nft");
    const link = { kbit: 1_000, bytes: 2e6, work, hasFirewall: true };
    const { suspicions, sentBytes, putsMs } = await transferOverSlowLink(temporaryFolder(), link);
    expect(suspicions).toBe(0);
    expect(sentBytes).toBeLessThan(1.7 * link.bytes);
    expect(putsMs.length).toBeGreaterThan(7);
  },
);

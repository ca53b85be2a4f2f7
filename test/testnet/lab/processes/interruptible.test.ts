import { expect, onTestFinished, test, vi } from "vitest";
import { runInterruptibly } from "../../../../testnet/lab/processes/interruptible.ts";

test("the Ctrl-C that npm forwards does not end the clean-up, but a later one does", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const others = process.listeners("SIGINT");
  const own = (): typeof others =>
    process.rawListeners("SIGINT").filter((each) => !others.includes(each));
  const isCaught: boolean[] = [];
  const code = await runInterruptibly(async (signal) => {
    own()[0]!("SIGINT");
    for (const ms of [50, 500]) {
      await vi.advanceTimersByTimeAsync(ms);
      isCaught.push(own().length > 0);
    }
    throw signal.reason;
  });
  expect({ code, isCaught }).toEqual({ code: 130, isCaught: [true, false] });
});

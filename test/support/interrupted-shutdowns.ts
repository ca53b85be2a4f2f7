import { Socket } from "node:net";
import { onTestFinished, vi } from "vitest";

/** Collects the sockets and pipes that this test closes while their shutdown is pending, which can crash Wine. */
export function interruptedShutdowns(): Socket[] {
  const found: Socket[] = [];
  const { destroy } = Socket.prototype;
  const spy = vi.spyOn(Socket.prototype, "destroy");
  spy.mockImplementation(function (this: Socket, error) {
    if (!this.destroyed && this.writableEnded && !this.writableFinished) found.push(this);
    return destroy.call(this, error);
  });
  onTestFinished(() => spy.mockRestore());
  return found;
}

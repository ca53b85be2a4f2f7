/**
 * Our end of the socket that holds a sandbox back while it is set up. The processes that copy the job's output inherit the other end, so
 * its closing proves that they have ended. The job's program never gets it.
 */
import type { Socket } from "node:net";
import type { Clock } from "../../../../core/ports.ts";
import { type JobStatus, parseStatus, releaseText } from "./sandbox.ts";

export class SandboxHold {
  /** Names no process if the set-up has failed before there was one. */
  readonly status: Promise<JobStatus>;
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on("error", () => undefined); // the job was ended before its release
    this.status = new Promise((resolve) => {
      let text = "";
      socket.once("close", () => resolve(parseStatus(text)));
      socket.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
        if (text.includes("}")) resolve(parseStatus(text));
      });
    });
  }

  release(): void {
    this.#socket.end(releaseText);
  }

  /** Resolves with false if a process still has the other end after this time, or if the socket has failed. */
  isClosedWithin(timeoutMs: number, clock: Clock): Promise<boolean> {
    const socket = this.#socket;
    if (socket.readableEnded || socket.destroyed) return Promise.resolve(socket.readableEnded);
    return new Promise((resolve) => {
      const finish = (): void => {
        cancel();
        resolve(socket.readableEnded);
      };
      const cancel = clock.after(timeoutMs, finish);
      socket.once("close", finish);
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}

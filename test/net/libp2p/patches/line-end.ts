import type { Logger } from "@libp2p/interface";
import { AbstractMessageStream } from "@libp2p/utils";
import type { Uint8ArrayList } from "uint8arraylist";

const ignore = (): void => undefined;
const log: Logger = Object.assign(() => undefined, {
  enabled: false,
  error: ignore,
  trace: ignore,
  newScope: () => log,
});

/** One end of a connection, which keeps what is sent until the test delivers it. */
export class LineEnd extends AbstractMessageStream {
  readonly sent: Uint8ArrayList[] = [];
  constructor(direction: "inbound" | "outbound") {
    super({ log, direction });
  }
  sendData(data: Uint8ArrayList) {
    this.sent.push(data);
    return { sentBytes: data.length, canSendMore: true };
  }
  sendReset(): void {}
  sendPause(): void {}
  sendResume(): void {}
  async close(): Promise<void> {}
}

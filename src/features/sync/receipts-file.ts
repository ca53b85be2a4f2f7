/** Keeps receipts across restarts. Without the file, data only counts as unconfirmed until the next audit. */
import { Type } from "typebox";
import { toCoterieError } from "../../core/errors.ts";
import type { Receipt } from "../../durability/receipts.ts";
import { writeFileAtomic } from "../../host/files.ts";
import type { FeatureContext } from "../feature.ts";
import { readJsonFile } from "../json-file.ts";
import { Lack } from "./schema.ts";
import { lackView } from "./views.ts";

const Content = Type.Object({
  version: Type.Literal(1),
  receipts: Type.Array(
    Type.Object({
      dataSet: Type.String(),
      peer: Type.String(),
      copy: Type.String(),
      version: Type.String(),
      lack: Lack,
      at: Type.Number(),
    }),
  ),
});

const saveDelayMs = 10_000;
/** The latest ones. */
const savedMax = 10_000;

type FileContext = Pick<FeatureContext, "clock" | "log" | "paths">;

export class ReceiptsFile {
  readonly #context: FileContext;
  readonly #receipts: () => Receipt[];
  #cancelSave: (() => void) | undefined;
  #saved: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(context: FileContext, receipts: () => Receipt[]) {
    this.#context = context;
    this.#receipts = receipts;
  }

  async read(): Promise<Receipt[]> {
    const { log, paths } = this.#context;
    try {
      const options = { secret: false, name: paths.receipts };
      return (await readJsonFile(paths.receipts, Content, options))?.receipts ?? [];
    } catch (error) {
      log.warn("ignoring the saved receipts", { reason: toCoterieError(error).message });
      return [];
    }
  }

  saveSoon(): void {
    if (!this.#isClosed)
      this.#cancelSave ??= this.#context.clock.after(saveDelayMs, () => this.#save());
  }

  close(): Promise<void> {
    this.#isClosed = true;
    if (this.#cancelSave !== undefined) this.#save();
    return this.#saved;
  }

  #save(): void {
    const { log, paths } = this.#context;
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    const write = (): Promise<void> => {
      const receipts = this.#receipts()
        .toSorted((a, b) => b.at - a.at)
        .slice(0, savedMax)
        .map((receipt) => ({ ...receipt, lack: lackView(receipt.lack) }));
      return writeFileAtomic(paths.receipts, JSON.stringify({ version: 1, receipts }));
    };
    this.#saved = this.#saved.then(write).catch((error: unknown) => {
      log.warn("could not save the receipts", { reason: toCoterieError(error).message });
    });
  }
}

/** Keeps receipts across restarts. Without the file, data only counts as unconfirmed until the next audit. */
import { Type } from "typebox";
import { BackgroundTask } from "../../../core/background-task.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Receipt } from "../../../durability/audit-receipts.ts";
import { writeCheckedFile } from "../../../host/data-dir/file-checksums.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { readJsonFile } from "../../framework/json-file.ts";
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
  readonly #task: BackgroundTask;
  #isOutdated = false;

  constructor(context: FileContext, receipts: () => Receipt[]) {
    this.#context = context;
    this.#receipts = receipts;
    this.#task = new BackgroundTask(context, {
      failure: "could not save the receipts",
      work: () => this.#save(),
    });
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
    this.#isOutdated = true;
    this.#task.within(saveDelayMs);
  }

  async close(): Promise<void> {
    if (this.#isOutdated) await this.#task.run();
    await this.#task.stop();
  }

  #save(): Promise<void> {
    const { paths } = this.#context;
    this.#isOutdated = false;
    const receipts = this.#receipts()
      .toSorted((a, b) => b.at - a.at)
      .slice(0, savedMax)
      .map((receipt) => ({ ...receipt, lack: lackView(receipt.lack) }));
    return writeCheckedFile(paths.receipts, JSON.stringify({ version: 1, receipts }));
  }
}

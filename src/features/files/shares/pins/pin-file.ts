/** What the user has pinned, and under which names. Unlike the block index, this file is part of a backup. */
import { type Static, Type } from "typebox";
import { CoterieError, quotePath, toCoterieError } from "../../../../core/errors.ts";
import { readJsonFile, writeJsonFile } from "../../../framework/json-file.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { PinView } from "../schemas.ts";

export const pinFileName = "pins.json";

const { name, root, follows, isNameUnknown } = PinView.properties;
const Pin = Type.Object({ name, root, follows, isNameUnknown });
export type Pin = Static<typeof Pin>;

const Content = Type.Object({ version: Type.Literal(1), pins: Type.Array(Pin) });

export type PinFile = {
  /** The oldest first. */
  readonly saved: readonly Pin[];
  /** Why the file cannot be used. It is then left as it is, and only the block index records pins. */
  readonly fault?: CoterieError;
  save(pins: readonly Pin[]): Promise<void>;
};

export async function openPinFile(path: string): Promise<PinFile> {
  try {
    const content = await readJsonFile(path, Content, { secret: false });
    const saved = content?.pins.map((pin) => ({ ...pin, root: parseRootCid(pin.root).toString() }));
    return { saved: saved ?? [], save: (pins) => writeJsonFile(path, { version: 1, pins }) };
  } catch (cause) {
    const message = `${quotePath(path)} cannot be used: ${toCoterieError(cause).message}`;
    const fault = new CoterieError("BAD_DATA_DIR", message, {
      cause,
      hint: "repair it, or delete it, which keeps all pins but stops them following",
    });
    return { saved: [], fault, save: () => Promise.resolve() };
  }
}

/** The question of an audit of shares. Layout: docs/reference/formats/wire.md, "Audits". */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../../../core/codec.ts";
import { isCid } from "../../transfer/cid.ts";

export type Question = {
  readonly root: string;
  readonly bytes: number;
  readonly isUrgent: boolean;
};

export const questionsId = "shares";

const rootBytesMax = 128;

export const encodeQuestion = ({ root, bytes, isUrgent }: Question): Uint8Array =>
  new BinaryWriter().prefixedText(root).u48(bytes).u8(Number(isUrgent)).finish();

export function decodeQuestion(encoded: Uint8Array): Question {
  const reader = new BinaryReader(encoded);
  return { root: readRoot(reader), bytes: reader.u48(), isUrgent: reader.u8() === 1 };
}

export function readRoot(reader: BinaryReader): string {
  const root = decodeUtf8(reader.prefixed(rootBytesMax));
  return isCid(root) ? root : badFormat("a root that is not a CID");
}

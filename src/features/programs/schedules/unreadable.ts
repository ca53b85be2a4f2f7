import { CoterieError } from "../../../core/errors.ts";

export function unreadableError(problem: string): CoterieError {
  return new CoterieError("BAD_DATA_DIR", problem, {
    hint: "repair or remove the file",
  });
}

import { schemaError } from "../state/metadata.ts";
import { fromSchema2 } from "./schema-2/step.ts";
import type { MigrationStep } from "./step.ts";

/** One for each schema that a release wrote, except the current one. Schemas 1 and 3 were never released. */
const steps: readonly MigrationStep[] = [fromSchema2];

export function stepFrom(schema: number): MigrationStep {
  const step = steps.find((each) => each.schema === schema);
  if (step === undefined) throw schemaError(schema);
  return step;
}

import { skipAllFor } from "../../../support/skipping.ts";
import { userSystemdProblem } from "../../../support/user-systemd.ts";
import { testSequences } from "./sequence.ts";

skipAllFor(userSystemdProblem());

testSequences(Number(process.env["PROPERTY_SEED"]), Number(process.env["SYSTEMD_SEEDS"] ?? 12));

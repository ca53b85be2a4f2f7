import { describeStore } from "../host/store/store-contract.ts";
import { memoryStore } from "../../harness/memory-store.ts";

describeStore("in memory", { open: memoryStore, reopen: undefined });

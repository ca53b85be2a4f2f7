/** Releases one tree, supervises the next with the same watchdog, and prints the ids of both. The test kills this process. */
import { supervise } from "../../../src/host/process/supervisor.ts";

const start = () => supervise(["sleep", "60"], { env: process.env, stdio: ["ignore"] });
const released = start();
released.release();
const supervised = start();
released.release();
console.log(JSON.stringify([released.tree, supervised.tree]));

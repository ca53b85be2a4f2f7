import { existsSync } from "node:fs";

const installed = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

export const executablePath =
  process.env["CHROMIUM"] ?? installed.find((candidate) => existsSync(candidate));

export const chromiumProblem =
  executablePath === undefined ? "chromium is not installed (or set CHROMIUM)" : undefined;

/** Which names a file may have here. For Windows see "Naming Files, Paths, and Namespaces" in the Win32 documentation. */
import { isWindows } from "../os.ts";

/** Also with an extension. */
const deviceName = /^(?:con|prn|aux|nul|conin\$|conout\$|(?:com|lpt)[\d¹²³]) *(?:\.|$)/i;

/** Why this is not the name of one entry in a folder, or undefined if it is. Names from other members must pass it. */
export function fileNameProblem(name: string, onWindows = isWindows): string | undefined {
  if (name === "" || name === "." || name === ".." || /[/\0]/.test(name)) return "it is a path";
  if (!onWindows) return undefined;
  // oxlint-disable-next-line no-control-regex
  const [character] = /[\\:*?"<>|\u0001-\u001f]/.exec(name) ?? [];
  if (character !== undefined) return `Windows does not allow ${JSON.stringify(character)}`;
  if (/[. ]$/.test(name)) return "Windows drops a final dot or space";
  return deviceName.test(name) ? "it is the name of a device on Windows" : undefined;
}

/** The target of a symbolic link as other systems write it. */
export function portableLinkTarget(target: string): string {
  return isWindows ? target.replaceAll("\\", "/") : target;
}

/** False for the bare name of a program, which is looked up in `PATH`. */
export function isPath(program: string): boolean {
  return (isWindows ? /[/\\]/ : /\//).test(program);
}

/** The files that the path of a program may stand for. */
export function programFiles(path: string): string[] {
  const extensions = isWindows ? (process.env["PATHEXT"] ?? ".COM;.EXE;.BAT;.CMD").split(";") : [];
  return [path, ...extensions.map((extension) => path + extension)];
}

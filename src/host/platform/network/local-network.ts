import { isMacOs } from "../os.ts";

/**
 * Why this system may keep the daemon from its LAN. Since macOS 15, Local Network Privacy exempts programs that run in Terminal, but not
 * launchd agents, which get EHOSTUNREACH, at times without a prompt:
 * https://eclecticlight.co/2026/01/14/how-local-network-privacy-could-affect-you/
 */
export const localNetworkAdvice = isMacOs
  ? "if macOS blocks the daemon from the LAN, allow node in System Settings > Privacy & Security > Local Network, or run the daemon in Terminal"
  : undefined;

/** How a machine records the result of `machines.bootScript`, which its agent reports. */

/**
 * Holds `running`, and then the script's exit code. A machine keeps the user data that it was
 * launched with, so neither the path nor the format may change.
 */
export const bootScriptResultPath = "/var/lib/boot-script/result";

export const bootScriptTimeoutMinutes = 15;

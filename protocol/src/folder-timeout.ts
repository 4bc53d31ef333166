/** A folder's host sees a death at once, so this timeout only ends the locks of a blocked process. No host grants more. */
export const FOLDER_SESSION_TIMEOUT_MS = 3_600_000;

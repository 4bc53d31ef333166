/**
 * Data files hold protected znodes and password hashes. New ones are closed to other users; the group may read, for
 * backups.
 */
export const DATA_FILE_MODE = 0o640;
export const DATA_FOLDER_MODE = 0o750;

/**
 * Data files hold protected znodes and password hashes. New ones are closed to other users. The umask decides about the
 * group: with 022 it may read, for backups. With 002 it may write too, for platforms that change the user id.
 */
export const DATA_FILE_MODE = 0o660;
export const DATA_FOLDER_MODE = 0o770;

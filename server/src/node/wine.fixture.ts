/** Whether this is Node for Windows on Wine, which lacks some behaviour of Windows. Wine sets the variable itself. */
export const isWine = process.platform === 'win32' && process.env.WINECONFIGDIR !== undefined;

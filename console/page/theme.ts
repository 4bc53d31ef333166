/** The page follows the system until the user chooses. The choice is all that the page stores. */
const KEY = 'zkconsole-theme';
const { style } = document.documentElement;

export function restoreTheme(): void {
  style.colorScheme = storage()?.getItem(KEY) ?? '';
}

export function toggleTheme(): void {
  const isDark = style.colorScheme ? style.colorScheme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  style.colorScheme = isDark ? 'light' : 'dark';
  storage()?.setItem(KEY, style.colorScheme);
}

/** A browser may forbid storage. */
function storage(): Storage | undefined {
  try {
    return localStorage;
  } catch {
    return undefined;
  }
}

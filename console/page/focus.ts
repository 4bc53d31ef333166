/** A browser drops the focus with its element: a dialog, a row, a pager's link. The nearest element that stays gets it. */
export function keepFocus(root: HTMLElement): void {
  /** The last focused element of an open dialog, and of the page, each followed by its ancestors. */
  let [inDialog, inPage]: HTMLElement[][] = [];
  root.addEventListener('focusin', (event) => {
    const trail = event.composedPath().filter((each) => each instanceof HTMLElement);
    const dialogAt = trail.findIndex((each) => each instanceof HTMLDialogElement);
    inDialog = trail.slice(0, dialogAt + 1);
    if (dialogAt < 0) inPage = trail;
  });
  new MutationObserver(() => {
    const trail = [...(inDialog ?? []), ...(inPage ?? [])];
    const heir = trail.find(({ isConnected }) => isConnected);
    if (document.activeElement !== document.body || heir === undefined || heir === trail[0]) return;
    if (heir.tabIndex < 0) {
      heir.tabIndex = -1;
      heir.addEventListener('blur', () => heir.removeAttribute('tabindex'), { once: true });
    }
    heir.focus({ preventScroll: true });
  }).observe(root, { childList: true, subtree: true });
}

export const ICONS = {
  crown: 'M4 8l4 4 4-7 4 7 4-4-2 11H6z',
  server: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h1M8 17h1',
  moon: 'M20 14A8.2 8.2 0 1 1 10 4a7 7 0 0 0 10 10z',
  keyboard: 'M3 6h18v12H3zM7 10h1M11.5 10h1M16 10h1M8 14h8',
  close: 'M6 6l12 12M18 6L6 18',
  plus: 'M12 5v14M5 12h14',
  chevron: 'M9 6l6 6-6 6',
};

export const Icon = (props: { name: keyof typeof ICONS } | { path: string }) => (
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    <path d={'path' in props ? props.path : ICONS[props.name]} />
  </svg>
);

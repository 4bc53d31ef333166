const PATHS = {
  election: 'M4 8l4 4 4-7 4 7 4-4-2 11H6z',
  lock: 'M6 11h12v9H6zM8.5 11V8a3.5 3.5 0 0 1 7 0v3',
  semaphore: 'M5 5h5v5H5zM14 5h5v5h-5zM5 14h5v5H5zM14 16.5h5',
  queue: 'M4 7v10M8 7v10M12 7v10M17 8l4 4-4 4',
  barrier: 'M3 7h18v6H3zM6 13v7M18 13v7M8 13l3-6M14 13l3-6',
  counter: 'M10 4L8 20M16 4l-2 16M5 9h15M4 15h15',
  service: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h1M8 17h1',
  moon: 'M20 14A8.2 8.2 0 1 1 10 4a7 7 0 0 0 10 10z',
  keyboard: 'M3 6h18v12H3zM7 10h1M11.5 10h1M16 10h1M8 14h8',
  close: 'M6 6l12 12M18 6L6 18',
  plus: 'M12 5v14M5 12h14',
  chevron: 'M9 6l6 6-6 6',
};

export const Icon = ({ name }: { name: keyof typeof PATHS }) => (
  <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    <path d={PATHS[name]} />
  </svg>
);

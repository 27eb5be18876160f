// This script sets the theme before the first paint.
try {
  const theme = localStorage.getItem('theme');
  if (theme) document.documentElement.dataset.theme = theme;
} catch {
  // The browser blocks storage.
}

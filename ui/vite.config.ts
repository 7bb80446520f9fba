import { svelte } from '@sveltejs/vite-plugin-svelte';
import { defineConfig } from 'vitest/config';

const LICENCES = `/*!
 * noVNC (MPL-2.0): https://github.com/novnc/noVNC, whose source is there.
 * xterm.js (MIT): https://github.com/xtermjs/xterm.js
 */`;
const PLOT_LICENCE = '/*! uPlot (MIT): https://github.com/leeoniya/uPlot */';

/** The pages are part of the program: their files have fixed names, and the program tells browsers when they have changed. */
export default defineConfig({
  plugins: [svelte()],
  build: {
    outDir: '../crates/admin/web-console/pages',
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    target: 'es2022',
    chunkSizeWarningLimit: 600,
    rollupOptions: {
      input: { app: 'index.html', console: 'console.html' },
      output: {
        entryFileNames: 'assets/[name].js',
        chunkFileNames: 'assets/[name].js',
        assetFileNames: 'assets/[name][extname]',
        // The code of the first page is one chunk. Otherwise each part that it shares with a lazy page would be a request.
        codeSplitting: {
          groups: [{ name: 'frame', tags: ['$initial'], test: /\/ui\/src\/(?!console\/|styles\/|main\.ts)/ }],
        },
        postBanner: (chunk) => ({ console: LICENCES, plot: PLOT_LICENCE })[chunk.name] ?? '',
      },
    },
  },
  server: { proxy: { '/api': { target: 'http://127.0.0.1:7630', changeOrigin: false } } },
  test: { include: ['src/**/*.test.ts'] },
});

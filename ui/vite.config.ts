import { svelte } from '@sveltejs/vite-plugin-svelte';
import { defineConfig } from 'vitest/config';

const LICENCES = `/*!
 * noVNC (MPL-2.0): https://github.com/novnc/noVNC, whose source is there.
 * xterm.js (MIT): https://github.com/xtermjs/xterm.js
 */`;

/** The pages are part of the program: their files have fixed names, and the program tells browsers when they have changed. */
export default defineConfig({
  plugins: [svelte()],
  build: {
    outDir: '../crates/admin/web-console/pages',
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: false,
    target: 'es2022',
    chunkSizeWarningLimit: 600,
    rollupOptions: {
      input: { app: 'index.html', console: 'console.html' },
      output: {
        entryFileNames: 'assets/[name].js',
        assetFileNames: 'assets/[name][extname]',
        postBanner: (chunk) => (chunk.name === 'console' ? LICENCES : ''),
      },
    },
  },
  server: { proxy: { '/api': { target: 'http://127.0.0.1:7630', changeOrigin: false } } },
  test: { include: ['src/**/*.test.ts'] },
});

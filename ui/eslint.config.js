import svelte from 'eslint-plugin-svelte';
import globals from 'globals';
import typescript from 'typescript-eslint';

import svelteConfig from './svelte.config.js';

export default typescript.config(
  { ignores: ['src/schema.d.ts'] },
  ...typescript.configs.strict,
  ...svelte.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
  {
    files: ['**/*.svelte', '**/*.svelte.ts'],
    languageOptions: {
      parserOptions: { parser: typescript.parser, extraFileExtensions: ['.svelte'], svelteConfig },
    },
  },
  { rules: { 'svelte/no-navigation-without-resolve': 'off' } },
  // Icons are the only markup that is inserted as such. They are part of the build.
  { files: ['src/parts/Icon.svelte'], rules: { 'svelte/no-at-html-tags': 'off' } },
);

// Paths are relative to the repository's root, where `npm run lint` runs ESLint.
import js from '@eslint/js';
import globals from 'globals';

export default [
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: {
      'eqeqeq': 'error',
      'max-depth': ['error', 4],
      'max-lines': ['error', 500],
      'max-lines-per-function': ['error', 90],
      'no-eval': 'error',
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  {
    files: ['internal/**/*.js'],
    rules: {
      'no-console': 'error',
      'no-restricted-properties': ['error', ...['innerHTML', 'outerHTML', 'insertAdjacentHTML'].map(
        (property) => ({ property, message: 'Build elements with lib/dom.js, so that text stays text.' }))],
    },
  },
  { files: ['test/**/*.js', 'examples/*.mjs', 'tools/site/*.mjs'], languageOptions: { globals: globals.node } },
];

import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import globals from 'globals';
import ts from 'typescript-eslint';

// typescript-eslint needs the API of TypeScript 6, so package.json installs that beside the compiler of TypeScript 7.
export default defineConfig(
  { ignores: ['dist'] },
  js.configs.recommended,
  { rules: { 'eqeqeq': 'error', 'prefer-const': 'error', 'max-len': ['error', 120], 'max-lines': ['error', 600] } },
  { files: ['**/*.js'], languageOptions: { globals: globals.node } },
  {
    files: ['**/*.ts'],
    extends: [ts.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
  },
);

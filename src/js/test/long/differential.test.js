import { test } from 'node:test';
import { compareFixtures, compareScenarios } from '../support/differential.js';

test('both verifiers judge 20,000 mutations of the fixtures alike', t => compareFixtures(t, 20_000));
test('both verifiers judge 20,000 signed scenarios alike', t => compareScenarios(t, 20_000));

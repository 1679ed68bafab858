import { test } from 'node:test';
import { compareFixtures, compareScenarios } from '../support/differential.js';

test('both verifiers judge 5,000 mutations of the fixtures alike', t => compareFixtures(t, 5000));
test('both verifiers judge 10,000 signed scenarios alike', t => compareScenarios(t, 10_000));

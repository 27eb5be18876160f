import { render } from 'preact';
import { followRights } from './access/current-rights.ts';
import { App } from './app.tsx';
import { replaceBidiControls } from './plain-direction.ts';
import './style.css';

replaceBidiControls();
followRights();

const root = document.getElementById('app');
if (root) render(<App />, root);

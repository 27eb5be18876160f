import { render } from 'preact';
import { App } from './app.tsx';
import { replaceBidiControls } from './plain-direction.ts';
import './style.css';

replaceBidiControls();

const root = document.getElementById('app');
if (root) render(<App />, root);

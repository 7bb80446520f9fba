import './styles/tokens.css';
import './styles/base.css';
import './styles/frame.css';
import './styles/layout.css';
import './styles/board.css';
import './styles/list.css';
import './styles/pages.css';
import './styles/forms.css';
import './styles/phone.css';

import { mount } from 'svelte';

import App from './App.svelte';

mount(App, { target: document.body });

// What the tests of the forms share.
import { hafen, heading, url } from './pages.mjs';

export const button = (page, name) => page.getByRole('button', { name, exact: true });
export const field = (page, name) => page.getByLabel(name, { exact: true });
export const says = (page, text) => page.getByRole('main').getByText(text).first().waitFor();

/** The configuration, a line for each object. */
export const shown = () => hafen('crm', 'configure', 'show').replace(/ \\\n\s*/g, ' ');

export async function type(page, name, text) {
  await field(page, name).first().fill(text);
  await field(page, name).first().blur();
}

/** Opens the form of a new resource or device, and waits for what its agent advises. */
export async function begin(page, kind, agent) {
  await page.goto(`${url}/config/new/${kind}`);
  await type(page, 'Agent', agent);
  await page.getByRole('heading', { name: 'Parameters' }).waitFor();
}

/** Unfolds the fields that are not set. */
export const unfold = (page, title) =>
  page
    .locator('section', { has: page.getByRole('heading', { name: title, exact: true }) })
    .locator('.rest > summary')
    .click();

export async function add(page) {
  await button(page, 'Add to your changes').click();
  await page.locator('.editor').waitFor({ state: 'detached' });
}

/** Applies all changes, and waits for the cluster. */
export async function apply(page) {
  if (!page.url().endsWith('/changes')) await page.locator('.tray a[href="/changes"]').click();
  await page.locator('.outcome li').first().waitFor();
  const number = page.getByText(/(\d+) in all/);
  if (await number.count()) await page.locator('.typed input').fill(/(\d+) in all/.exec(await number.innerText())[1]);
  await page.getByRole('button', { name: /^Apply/ }).click();
  await heading(page, /^Applied$/);
  hafen('crm_resource', '--wait');
}

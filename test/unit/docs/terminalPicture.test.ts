/** Tests how a terminal's recording becomes a picture. */

import {
  renderTerminalSvg,
  splitRecordingIntoScreens,
} from "../../../scripts/build/pages/terminalPicture.ts";

test("a recording is cut into screens, without the one that is still being painted", () => {
  const recording = [
    "\u001b[?1049h\u001b[?25l",
    "\u001b[Hall well\u001b[K\u001b[J",
    "\u001b[Hm1  leader\u001b[K\r\r\n\u001b[31mm2  down\u001b[39m\u001b[K\u001b[J",
    "\u001b[Hm1  lea",
  ].join("");
  expect(splitRecordingIntoScreens(recording)).toEqual([
    [{ text: "all well", isBad: false }],
    [
      { text: "m1  leader", isBad: false },
      { text: "m2  down", isBad: true },
    ],
  ]);
});

test("a picture keeps columns, escapes markup, and colours only problems", () => {
  const picture = renderTerminalSvg("watch", [{ text: "a  <b> & c", isBad: true }]);
  expect(picture).toMatch(/y="\d+" xml:space="preserve">\$ watch</);
  expect(picture).toMatch(/fill="#\w+" xml:space="preserve">a {2}&lt;b&gt; &amp; c</);
});

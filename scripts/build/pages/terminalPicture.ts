/**
 * Turns the terminal output of `etcd-cluster status --watch` into screens, and a screen into an SVG
 * picture. Pure.
 */

import { stripVTControlCharacters } from "node:util";
import type { ScreenLine } from "../../cli/status/screen.ts";

/** The ANSI escape codes that begin and end a screen, and that colour a problem red. */
const ansiEscapeCodes = { home: "\u001b[H", eraseBelow: "\u001b[J", red: "\u001b[31m" } as const;

/** Splits a terminal recording into its completely painted screens, oldest first. */
export function splitRecordingIntoScreens(recording: string): ScreenLine[][] {
  return recording
    .split(ansiEscapeCodes.home)
    .filter((painted) => painted.includes(ansiEscapeCodes.eraseBelow))
    .map((painted) =>
      painted
        .slice(0, painted.indexOf(ansiEscapeCodes.eraseBelow))
        .split(/\r*\n/)
        .map((line) => ({
          text: stripVTControlCharacters(line),
          isBad: line.includes(ansiEscapeCodes.red),
        })),
    );
}

/**
 * The picture's measurements in pixels. A monospaced character is about 0.6 of the font size wide.
 */
const svgLayoutPixels = { font: 13, column: 7.85, row: 18, margin: 14 } as const;

const escapeXmlText = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

/** Renders a command and its screen as an SVG picture of a terminal. */
export function renderTerminalSvg(command: string, screen: readonly ScreenLine[]): string {
  const lines: readonly ScreenLine[] = [{ text: `$ ${command}` }, ...screen];
  const columns = Math.max(...lines.map(({ text }) => text.length));
  const width = Math.ceil(columns * svgLayoutPixels.column + 2 * svgLayoutPixels.margin);
  const height = lines.length * svgLayoutPixels.row + 2 * svgLayoutPixels.margin;
  const texts = lines.flatMap(({ text, isBad }, row) => {
    const place = `x="${svgLayoutPixels.margin}" y="${svgLayoutPixels.margin + svgLayoutPixels.font + row * svgLayoutPixels.row}"`;
    const colour = isBad === true ? ' fill="#ff7b72"' : "";
    return text === ""
      ? []
      : [`<text ${place}${colour} xml:space="preserve">${escapeXmlText(text)}</text>`];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}">`,
    "<!-- Recorded in the lab by scripts/build/watchPicture.ts. -->",
    `<rect width="${width}" height="${height}" rx="6" fill="#0d1117"/>`,
    `<g font-family="Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="${svgLayoutPixels.font}" fill="#e6edf3">`,
    ...texts,
    "</g>",
    "</svg>",
    "",
  ].join("\n");
}

#!/usr/bin/env python3
"""Draws docs/locks.svg from the table of locks in docs/performance.md."""
import html
import pathlib

DOCS = pathlib.Path(__file__).resolve().parents[1] / "docs"
COLOURS = ("#0b5cad", "#7db3e8", "#e08a1e", "#8a8a8a")
LEFT_PX, WIDTH_PX, BAR_PX, ROW_PX = 250, 400, 11, 66
VALUE_PX = 50


def text(x: int, y: int, words: str, anchor: str = "start") -> str:
    return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'


def bar(x: int, y: int, width: int, colour: str) -> str:
    return f'<rect x="{x}" y="{y}" width="{width}" height="{BAR_PX}" fill="{colour}"/>'


def main() -> None:
    table = (DOCS / "performance.md").read_text().split("| Turns per second ")[1].split("\n\n")[0]
    heading, _, *rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()]
    parts = [text(10, 20, "Turns per second. Each row has a scale of its own.")]
    x = 10
    for name, colour in zip(heading, COLOURS):
        parts += [bar(x, 34, BAR_PX, colour), text(x + 16, 44, name)]
        x += 40 + 7 * len(name)
    for number, (name, *cells) in enumerate(rows):
        top = 62 + number * ROW_PX
        rates = [float(cell.replace(",", "") or 0) for cell in cells]
        parts.append(text(LEFT_PX - 8, top + 28, name, "end"))
        for place, (cell, rate, colour) in enumerate(zip(cells, rates, COLOURS)):
            y, width = top + place * (BAR_PX + 2), round(WIDTH_PX * rate / max(rates))
            parts += [bar(LEFT_PX, y, width, colour), text(LEFT_PX + width + 4, y + BAR_PX - 1, cell or "not measured")]
    size = f'width="{LEFT_PX + WIDTH_PX + VALUE_PX}" height="{62 + len(rows) * ROW_PX}"'
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">', f'<rect {size} fill="white"/>']
    (DOCS / "locks.svg").write_text("\n".join([*lines, *parts, "</svg>\n"]))


if __name__ == "__main__":
    main()

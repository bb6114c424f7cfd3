"""A run as one HTML page: a timeline, what the checks have found, and what `status` and the operator said."""
import html
import itertools
from collections.abc import Iterable

from .checks import Finding, Rules, impaired_spans, lost_writes, merged
from .history import History

LABELS_PX, WIDTH_PX, ROW_PX = 250, 1100, 20
STYLE = """
body { font: 14px system-ui, sans-serif; margin: 2em; color: #1c2330; background: #fff; max-width: 1400px }
svg { width: 100%; font-size: 12px } line { stroke: #dde1e7 } td { padding: 2px 12px 2px 0; vertical-align: top; white-space: pre-wrap }
td:first-child { white-space: nowrap; color: #5a6472 } .heading { font-weight: bold } li.bad { color: #c0262d }
.good { fill: #2f9e5b } .replica { fill: #8fbce6 } .bad { fill: #c0262d } .warn { fill: #e8a33d } .routine { fill: #7d8ba1 }
.fault { fill: #7a4fc2 } .found { fill: #c0262d; opacity: 0.13 }
"""
LEGEND = ("Green is what worked, such as a primary's writes. Blue is a replica that receives writes. Orange is an impairment, or a "
          "problem in status. Red is a lost write, a wrong answer, or a finding. Point at a bar for its details.")
Bars = list[tuple[str, Finding]]


def bars(style: str, marks: Iterable[tuple[str, float]], gap_s: float = 1) -> Bars:
    return [(style, each) for each in merged((Finding(text, time, time) for text, time in marks), gap_s)]


def rows_of(history: History, rules: Rules) -> list[tuple[str, Bars | None]]:
    """A row without bars is a heading."""
    rows: list[tuple[str, Bars | None]] = [("Events", None)]
    for event in history.events:
        span = Finding(f"{event.name} on {', '.join(event.hosts)}", event.began, event.ended)
        rows.append((event.name, [("fault" if event.is_fault else "routine", span)]))
    rows.append(("Database", None))
    lost = [write for write, _ in lost_writes(history)]
    for server in rules.servers:
        rows.append((server, bars("replica", (("receives writes", each.ended) for each in history.reads if each.server == server))
                     + bars("good", (("accepts writes", each.ended) for each in history.writes if each.server == server))
                     + bars("bad", (("lost writes", each.ended) for each in lost if each.server == server))))
    rows.append(("application", bars("good", (("writes", each.ended) for each in history.writes if each.is_application))
                 + bars("warn", ((each.text, each.ended) for each in history.failures), 2)))
    rows.append(("Web", None))
    for host in rules.backends:
        answers = [each for each in history.requests if each.host == host]
        rows.append((host, bars("good", (("answers", each.ended) for each in answers))
                     + bars("bad", ((f"answers as {each.service} {each.out_of_service}", each.ended)
                                    for each in answers if each.service != "web" or each.out_of_service))))
    rows.append(("failed requests", bars("warn", ((each.error, each.ended) for each in history.requests if each.error))))
    rows.append(("Monitoring", None))
    rows.append(("the site is impaired", [("warn", span) for span in impaired_spans(history, rules)]))
    for user in sorted({status.user for status in history.statuses}, reverse=True):
        statuses = [status for status in history.statuses if status.user == user]
        rows.append((f"status, as {user}", [
            ("warn" if status.problems else "good", Finding("\n".join(status.problems) or "no problem", status.ended, later.ended))
            for status, later in zip(statuses, statuses[1:])]))
    return rows


def chart(history: History, rules: Rules, findings: list[Finding]) -> str:
    rows = rows_of(history, rules)
    rows.append(("findings", [("bad", each) for each in findings]))
    height = ROW_PX * (len(rows) + 1)

    def x(time: float) -> float:
        return LABELS_PX + WIDTH_PX * (min(max(time, history.began), history.ended) - history.began) / (history.ended - history.began)

    def box(style: str, span: Finding, y: float, height: float) -> str:
        return (f'<rect class="{style}" x="{x(span.began):.1f}" y="{y}" width="{max(2, x(span.ended) - x(span.began)):.1f}" '
                f'height="{height}"><title>{html.escape(span.text)} ({span.began:.1f} to {span.ended:.1f} s)</title></rect>')

    parts = [box("found", each, ROW_PX, height) for each in findings]
    step_s = 10 * (1 + int(history.ended) // 300)
    for time in range((int(history.began) // step_s + 1) * step_s, int(history.ended), step_s):
        parts.append(f'<line x1="{x(time):.1f}" x2="{x(time):.1f}" y1="{ROW_PX}" y2="{height}"/>'
                     f'<text x="{x(time):.1f}" y="12" text-anchor="middle">{time}</text>')
    for number, (label, spans) in enumerate(rows, 1):
        parts.append(f'<text x="{0 if spans is None else 10}" y="{number * ROW_PX + 14}" class="{"heading" * (spans is None)}">'
                     f"{html.escape(label)}</text>")
        parts += [box(style, span, number * ROW_PX + 3, ROW_PX - 6) for style, span in spans or () if span.ended >= history.began]
    return f'<svg viewBox="0 0 {LABELS_PX + WIDTH_PX + 20} {height}" role="img" aria-label="timeline">{"".join(parts)}</svg>'


def table(history: History) -> str:
    lines = [(event.began, f"EVENT {event.name} on {', '.join(event.hosts)}") for event in history.events]
    lines += [(step.ended, step.text) for step in history.steps]
    for problems, statuses in itertools.groupby((each for each in history.statuses if each.user == "root"), lambda each: each.problems):
        lines.append((next(statuses).ended, "status: " + ("\n".join(problems) or "no problem")))
    return "".join(f"<tr><td>{time:.1f} s<td>{html.escape(text)}" for time, text in sorted(lines) if time >= history.began)


def describe(finding: Finding) -> str:
    return f"{finding.text} ({f'{finding.count} times, ' * (finding.count > 1)}{finding.began:.0f} to {finding.ended:.0f} s)"


def page(title: str, details: list[str], history: History, rules: Rules, verdicts: dict[str, list[Finding]]) -> str:
    checks = "".join(f'<li class="{"bad" * bool(found)}">{"FAILED" if found else "ok"}: {name}'
                     f"<ul>{''.join(f'<li>{html.escape(describe(each))}' for each in found)}</ul>" for name, found in verdicts.items())
    return (f'<!doctype html><html lang="en"><meta charset="utf-8"><title>{html.escape(title)}</title><style>{STYLE}</style>'
            f"<h1>{html.escape(title)}</h1>{''.join(f'<p>{html.escape(line)}' for line in details)}<ol>{checks}</ol>"
            f"{chart(history, rules, sum(verdicts.values(), []))}<p>{LEGEND}"
            f'<p>Times are seconds, as in <a href="site.log">the log of all hosts</a>.<table>{table(history)}</table></html>')

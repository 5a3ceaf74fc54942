#!/usr/bin/env python3
"""Draws summary.svg from the tables of docs/dev/measurements.md, so that the plot never has figures of its own."""
from harness.bench import servers

# The label, the section of the page, and the text after which the row's fourth cell holds the ratio.
BARS = [("Writes, etcd", "load", "put, 3 nodes, 64 connections** | | | |\n|"),
        ("Reads, etcd", "load", "get, 3 nodes, 64 connections** | | | |\n|"),
        ("Writes, ZooKeeper", "zookeeper on 3", "setData, 64 connections"),
        ("Reads, ZooKeeper", "zookeeper on 3", "getData, 64 connections"),
        ("Writes, Consul", "consul on 3", "PUT, 64 connections"),
        ("Reads, Consul", "consul on 3", "GET, 64 connections")]
LEFT, TOP, ROW, LONGEST = 150, 40, 28, 440


def ratio(section: str, row: str) -> float:
    text = servers.PAGE.read_text().split(f"<!-- {section}: ")[1]
    return float(text.split(row)[1].split("|")[3].split()[0])


def main() -> None:
    ratios = {label: ratio(section, row) for label, section, row in BARS}
    unit, bottom = LONGEST / max(ratios.values()), TOP + ROW * len(ratios)
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="640" height="{bottom + 24}" font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" fill="white"/>',
             '<text x="10" y="22">Throughput as a multiple of the other server\'s, with 3 nodes and 64 connections</text>']
    for number, (label, value) in enumerate(ratios.items()):
        y = TOP + ROW * number
        lines += [f'<text x="{LEFT - 8}" y="{y + 15}" text-anchor="end">{label}</text>',
                  f'<rect x="{LEFT}" y="{y}" width="{unit * value:.0f}" height="20" fill="#7aa5ff"/>',
                  f'<text x="{LEFT + unit * value + 6:.0f}" y="{y + 15}">{value:.1f}</text>']
    lines += [f'<path d="M{LEFT + unit:.0f} {TOP - 4}V{bottom}" stroke="black" stroke-dasharray="4"/>',
              f'<text x="{LEFT + unit:.0f}" y="{bottom + 15}" text-anchor="middle">equal</text>', "</svg>\n"]
    (servers.ROOT / "docs/reference/summary.svg").write_text("\n".join(lines))


if __name__ == "__main__":
    main()

package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// chartStyle includes a background, because a page's theme may differ from the browser's.
const chartStyle = `text{font:13px sans-serif;fill:#1f2328}.page{fill:#fff}line{stroke:#8c959f}.met{fill:#2f81f7}.missed{fill:#db6d28}
@media(prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117}}`

// chart draws each ratio's distance from its target on a logarithmic axis.
func chart(rows []row) string {
	const width, top, step, center, doubling, doublings = 900, 56, 24, 500, 75, 2
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.count || r.plain != nil })
	bottom := top + step*len(rows)
	var b strings.Builder
	text := func(x, y int, anchor, s string) {
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(s))
	}
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">
<style>%s</style>
<rect class="page" width="100%%" height="100%%"/>
`, width, bottom+12, chartStyle)
	text(center, 20, "middle", "Distance from the target (bars end at 4×)")
	for i, label := range []string{"4× worse", "2× worse", "target", "2× better", "4× better"} {
		x := center + (i-doublings)*doubling
		text(x, top-8, "middle", label)
		fmt.Fprintf(&b, `<line x1="%d" x2="%[1]d" y1="%d" y2="%d"/>`+"\n", x, top, bottom)
	}
	for i, r := range rows {
		y, verdict := top+step*i, "missed"
		if r.met() {
			verdict = "met"
		}
		value, goal := r.texts()
		text(8, y+16, "start", r.id)
		text(70, y+16, "start", r.title)
		if !math.IsNaN(r.value) {
			length := doubling * max(-doublings, min(doublings, math.Log2(r.margin())))
			fmt.Fprintf(&b, `<rect class="%s" x="%.1f" y="%d" width="%.1f" height="14"/>`+"\n", verdict, center+min(0, length), y+5, max(2, math.Abs(length)))
			value += ", target " + goal + ", " + verdict
		}
		text(center+doublings*doubling+16, y+16, "start", value)
	}
	return b.String() + "</svg>\n"
}

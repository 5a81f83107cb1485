package main

import (
	"fmt"
	"html"
	"strings"
)

// systems and colors have the order of the recorded columns, and of the bars in a group.
var (
	systems = [...]string{"Conclave", "etcd", "Consul"}
	colors  = [...]string{"#1f6feb", "#8c959f", "#d4a72c"}
)

// These are a chart's dimensions, in pixels.
const (
	chartWidth  = 800
	titleHeight = 48
	barsLeft    = 330
	barsWidth   = 340
	barHeight   = 16
	gap         = 12
)

// A chart has groups of horizontal bars.
type chart struct {
	title  string
	groups []barGroup
}

type barGroup struct {
	label string
	bars  []bar
}

type bar struct {
	// length is a fraction of barsWidth.
	length float64
	value  string
}

// svg draws the chart on a white background, so that it is also readable on a dark page.
func (c chart) svg() string {
	var body strings.Builder
	text := func(x, y int, attributes, content string) {
		fmt.Fprintf(&body, `<text x="%d" y="%d" dy="0.3em" %s>%s</text>`+"\n", x, y, attributes, html.EscapeString(content))
	}
	text(gap, titleHeight/2, `font-size="15" font-weight="bold"`, c.title)
	y := titleHeight
	for _, group := range c.groups {
		text(barsLeft-gap, y+len(group.bars)*barHeight/2, `text-anchor="end"`, group.label)
		for i, b := range group.bars {
			width := 1 // A result of zero still shows its color.
			if b.length > 0 {
				width += int(b.length * barsWidth)
			}
			fmt.Fprintf(&body, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`+"\n",
				barsLeft, y, width, barHeight-2, colors[i])
			text(barsLeft+width+gap/2, y+barHeight/2, `font-size="12"`, systems[i]+" "+b.value)
			y += barHeight
		}
		y += gap
	}
	const frame = `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d"
 font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="%[1]d" height="%[2]d" fill="white"/>
%[3]s</svg>
`
	return fmt.Sprintf(frame, chartWidth, y, body.String())
}

package main

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// A table is a Markdown table.
type table struct {
	header []string
	// alignment is the line below the header.
	alignment string
	rows      [][]string
}

var (
	tablePattern  = regexp.MustCompile(`(?m)(?:^\|.*\n){2,}`)
	numberPattern = regexp.MustCompile(`\d[\d,.]*`)
)

func parseTables(text string) []table {
	var tables []table
	for _, match := range tablePattern.FindAllString(text, -1) {
		lines := strings.Split(strings.TrimSpace(match), "\n")
		t := table{header: parseRow(lines[0]), alignment: lines[1]}
		for _, line := range lines[2:] {
			t.rows = append(t.rows, parseRow(line))
		}
		tables = append(tables, t)
	}
	return tables
}

func parseRow(line string) []string {
	cells := strings.Split(strings.Trim(line, "|"), "|")
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
	}
	return cells
}

func (t table) markdown() string {
	lines := []string{formatRow(t.header), t.alignment}
	for _, row := range t.rows {
		lines = append(lines, formatRow(row))
	}
	return strings.Join(lines, "\n") + "\n"
}

func formatRow(cells []string) string {
	return "| " + strings.Join(cells, " | ") + " |"
}

// firstNumber returns the first number in a cell, or NaN if the cell has no number.
func firstNumber(cell string) float64 {
	digits := strings.ReplaceAll(numberPattern.FindString(cell), ",", "")
	number, err := strconv.ParseFloat(digits, 64)
	if err != nil {
		return math.NaN()
	}
	return number
}

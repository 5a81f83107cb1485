package main

import (
	"fmt"
	"math"
)

// ratio is Conclave's value divided by a baseline's.
type ratio struct {
	value float64
	// margin is two standard errors, as a share of value.
	margin float64
	// isPaired is set if the systems took turns.
	isPaired bool
}

// format formats the ratio. An unpaired ratio shows its margin only if the margin exceeds maxMargin.
func (r ratio) format() string {
	if r.isPaired || r.margin > maxMargin {
		return fmt.Sprintf("%.2f× ± %.0f %%", r.value, 100*r.margin)
	}
	return fmt.Sprintf("%.2f×", r.value)
}

// ratioOf compares two series: turn by turn if they have turns and the metric allows it, and otherwise by the medians
// of their rounds.
func (m metric) ratioOf(ours, theirs *series) ratio {
	if !m.perOperation || len(ours.Turns) == 0 {
		return ratioOfMedians(ours.values(m.extract), theirs.values(m.extract))
	}
	// Add up costs, such as the time for an operation. A mean of rates would understate a turn that stalls.
	cost := m.extract
	if m.higherIsBetter {
		cost = func(one measurement) float64 { return 1 / m.extract(one) }
	}
	var byTurn, byRound []costPair
	for round := range ours.Turns {
		var sum costPair
		for turn := range ours.Turns[round] {
			pair := costPair{cost(ours.Turns[round][turn]), cost(theirs.Turns[round][turn])}
			byTurn = append(byTurn, pair)
			sum.ours += pair.ours
			sum.theirs += pair.theirs
		}
		byRound = append(byRound, sum)
	}
	r := ratioOfSums(byTurn)
	// The turns of a round share their clusters. So they may agree, and still differ from the next round.
	r.margin = max(r.margin, ratioOfSums(byRound).margin)
	if m.higherIsBetter {
		r.value = 1 / r.value
	}
	return r
}

// costPair holds two systems' costs for the same work, measured at about the same time.
type costPair struct{ ours, theirs float64 }

// ratioOfSums returns the ratio estimator of paired samples. A change of the machine's speed that affects both costs
// of a pair doesn't widen the margin.
func ratioOfSums(pairs []costPair) ratio {
	var ours, theirs, squares float64
	for _, pair := range pairs {
		ours += pair.ours
		theirs += pair.theirs
	}
	r := ratio{value: ours / theirs, isPaired: true}
	if len(pairs) < 2 {
		return r
	}
	for _, pair := range pairs {
		residual := pair.ours - r.value*pair.theirs
		squares += residual * residual
	}
	count := float64(len(pairs))
	r.margin = 2 * math.Sqrt(squares*count/(count-1)) / ours
	return r
}

// ratioOfMedians compares rounds that ran at different times.
func ratioOfMedians(ours, theirs []float64) ratio {
	return ratio{
		value:  median(ours) / median(theirs),
		margin: 2 * math.Hypot(relativeError(ours), relativeError(theirs)),
	}
}

// relativeError returns the standard error of the values' mean, as a share of it. It is 0 for one value.
func relativeError(values []float64) float64 {
	if len(values) < 2 {
		return 0
	}
	count := float64(len(values))
	var mean, variance float64
	for _, value := range values {
		mean += value / count
	}
	for _, value := range values {
		variance += (value - mean) * (value - mean) / (count - 1)
	}
	return math.Sqrt(variance/count) / mean
}

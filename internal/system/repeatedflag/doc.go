// Package repeatedflag notices a flag that is given several times, although it holds only one value.
//
// Flag parsers keep the last value in silence, so "--profile prod --profile eu" loses prod. This package never changes
// a value. The command line refuses such a flag if it selects or carries data. The node and the operator print a
// warning.
package repeatedflag

// Package repeatedflag notices a flag that is given several times, although it holds only one value.
//
// Flag parsers keep the last value in silence, so "--profile prod --profile eu" loses prod. Scripts may rely on that,
// so this package never changes a value. It only words the warnings, which the command line, the node and the operator
// print.
package repeatedflag

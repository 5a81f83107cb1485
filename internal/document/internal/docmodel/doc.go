// Package docmodel holds the definitions that all parts of package document share: parts and formats, limits, errors,
// and estimates of memory. It parses nothing. Package document exports its public names.
package docmodel

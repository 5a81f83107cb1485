// Package contract is the folder of the definitions that several programs must agree on: the admin API, feature levels,
// limits, and the names and marks that one program writes and another reads.
//
// Programs of different releases meet during an upgrade, so a change here must work with the last release too.
// Its packages import nothing of the project but internal/system. The folder itself has no code.
package contract

// Package agent keeps one file, or one program's variables, equal to a rendered prefix.
//
// One goroutine long-polls the store. The loop in Run owns all state and takes each
// document through these steps: validate, stage, check, save the copy, rename, notify.
// A rejected document changes nothing. Errors and logs never contain values.
package agent

// Package redact keeps the credentials that a user typed out of a program's messages.
//
// A message quotes a wrong argument, and often ends up in a pipeline's log. That argument may be a URL with a
// password, or a token where a file's name belongs. [Typed] finds such credentials, so that one filter covers every
// message, also the messages of libraries.
//
// It never hides text that the user didn't type, such as a stored value in a diff.
//
// internal/cli applies it to standard error, and cmd/node to its last error.
package redact

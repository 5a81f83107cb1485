// Package remedy holds the advice that ends the error details of the client API, and the texts that one program writes
// and another recognizes. It also has the hints for wrong guesses at commands, flags and URLs.
//
// It promises one text for each error code. Programs of different releases read each other's texts, so the recognized
// parts never change.
//
// It never imports another package of the project.
//
// internal/node/serving/httpapi appends the advice. internal/cli and internal/cli/consulapi replace it with advice about
// their own flags. The node, the operator and the command line all write and recognize the other texts.
package remedy

// Package remedy holds the advice that ends the error details of the client API, and the names and marks that several
// programs use for authors and rejections. It also has the hints for wrong guesses at commands, flags and URLs.
//
// It promises one text for each error code. The commands of 0.13.0 find it by its exact words.
//
// It never imports another package of the project.
//
// Package httpapi appends the advice, and repeats it in the header Conclave-Remedy. The command line and the Consul
// adapter replace that part with advice about their own flags.
package remedy

// Package flatfile reads the assignments of .env and .properties files. Import and
// renders share it, so a file means the same to both.
//
// It takes UTF-8 text with LF line ends. It expands no variable and quotes no value
// in a message.
package flatfile

// Package system is the folder of code that knows nothing of the store, such as atomic files, limits for HTTP
// connections, and metrics.
//
// Its packages import nothing of the project from outside this folder. The folder itself has no code.
package system

// Package faulttable runs each kind of call of pkg/client against each kind of fault, in virtual time. It has only
// tests.
//
// A cell of the table is one call, one fault, one timeout, one kind of endpoints and one protocol. Some cells can't
// succeed, so testdata/passing.txt records those that do. The test fails if a recorded cell stops passing, if a write
// arrives twice or reaches a frozen member, or if a narrow link carries much more than one copy. The short tier runs
// a sample of the table, and the long tier all of it.
//
//	go test ./test/client/faulttable -run Table -update          # record the cells that pass
//	go test ./test/client/faulttable -run Table -print -cells RE # print each cell's result, time and bytes
//	go test ./test/client/faulttable -run Random -print -scenes 300 -seed 2
//
// The members are stand-ins, and the network is a model. So check a change to the client's timing against real nodes
// too. The tests use only the client's exported API, so a copy of this folder also runs in an earlier release.
package faulttable

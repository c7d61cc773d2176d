module zabsim/tests/causes

go 1.27

require (
	github.com/go-zookeeper/zk v1.0.4
	zabsim/tests/recovery v0.0.0
)

replace zabsim/tests/recovery => ../recovery

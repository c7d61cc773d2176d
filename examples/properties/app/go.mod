module zabsim/examples/properties

go 1.27

require (
	github.com/antithesishq/antithesis-sdk-go v0.9.0
	github.com/go-zookeeper/zk v1.0.4
)

module project

go 1.21

require zabsim v0.0.0

replace zabsim => ../../../../sim/integrations/go

-- Before Redis 7.0, a script that writes after TIME or a scan must say so before its first write.
if redis.replicate_commands then
	redis.replicate_commands()
end

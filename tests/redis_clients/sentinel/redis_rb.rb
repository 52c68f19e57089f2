# redis-rb in Sentinel mode; see ../counters.sh.
require "redis"

sentinels = ENV["SENTINELS"].split(",").map do |address|
  host, port = address.split(":")
  { host: host, port: port.to_i }
end
client = Redis.new(url: "redis://mymaster", sentinels: sentinels)
$stdout.sync = true
loop do
  begin
    puts client.incr(ENV["KEY"])
  rescue Redis::BaseConnectionError => error
    warn error
  end
  sleep 0.005
end

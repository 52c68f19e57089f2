<?php
// Predis in Sentinel mode; see ../counters.sh. Each round has its own client, as each
// request to a PHP program does.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$sentinels = array_map(fn($address) => "tcp://$address", explode(',', getenv('SENTINELS')));
while (true) {
    try {
        $client = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster']);
        echo $client->incr(getenv('KEY')) . "\n";
    } catch (Predis\CommunicationException $error) {
        error_log($error->getMessage());
    }
    usleep(5000);
}
